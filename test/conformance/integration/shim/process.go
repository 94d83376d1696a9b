package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
)

// A process is Coxswain under the name of an upstream program.
type process struct {
	command  *exec.Cmd
	exited   chan struct{}
	output   bytes.Buffer // readable once exited is closed
	stopping atomic.Bool
}

// start also prints the lines from which run.py learns that Coxswain took part, and whether it crashed.
func start(program string, flags ...string) *process {
	fmt.Println("shim: started", program, flags)
	p := &process{command: exec.Command(program, flags...), exited: make(chan struct{})}
	if host := os.Getenv("SHIM_HOSTNAME"); host != "" {
		wrapper := []string{"--uts", "sh", "-c", `hostname "$0" && exec "$@"`, host, program}
		p.command = exec.Command("unshare", append(wrapper, flags...)...)
	}
	p.command.Stderr = io.MultiWriter(os.Stderr, &p.output)
	check(p.command.Start())
	go func() {
		defer close(p.exited)
		err := p.command.Wait()
		if status := p.command.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() && status.Signal() != syscall.SIGTERM {
			fmt.Println("shim: crashed", program, err)
		} else if !p.stopping.Load() {
			fmt.Println("shim: exited", program, err)
		}
	}()
	return p
}

// stop waits for the process to exit. It may be called repeatedly, and on nil.
func (p *process) stop() {
	if p == nil {
		return
	}
	if !p.stopping.Swap(true) {
		_ = p.command.Process.Signal(syscall.SIGTERM) // fails if it has exited
	}
	<-p.exited
}
