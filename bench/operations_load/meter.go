package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var idle float64 // CPU seconds per second at rest, which are subtracted

// words returns those of all matching files. A thread may end before its file is read.
func words(pattern string) (files [][]string) {
	for _, file := range must(filepath.Glob(pattern)) {
		if text, err := os.ReadFile(file); err == nil && len(text) > 0 {
			files = append(files, strings.Fields(string(text)))
		}
	}
	return
}

// sum adds up a number from a file in the /proc directory of each of the control plane's processes.
func sum(file string, pick func([]string) string) (total float64) {
	for all := strings.Split(*pids, ","); len(all) > 0; all = all[1:] {
		all = append(all, slices.Concat(words("/proc/"+all[0]+"/task/*/children")...)...)
		files := words("/proc/" + all[0] + "/" + file)
		if len(files) == 0 {
			log.Fatalf("process %s has ended", all[0])
		}
		for _, one := range files {
			total += must(strconv.ParseFloat(pick(one), 64))
		}
	}
	return
}

func cpuSeconds() float64 {
	return sum("task/*/schedstat", func(w []string) string { return w[0] }) / 1e9
}

func report(name string, cpu float64, latency time.Duration) {
	kb := sum("smaps_rollup", func(w []string) string { return w[slices.Index(w, "Pss:")+1] })
	fmt.Printf("%s\t%.0f\t%d\t%.0f\n", name, cpu*1e6, latency.Microseconds(), kb/1024)
}

func measureIdle(name string) {
	time.Sleep(10 * time.Second)
	before := cpuSeconds()
	time.Sleep(10 * time.Second)
	idle = (cpuSeconds() - before) / 10
	report(name, idle, 0)
}

func scaled(count int) int { return max(2, int(float64(count)**scale)) }

// settle waits until the work that the requests have caused is done.
func settle() {
	for range 240 {
		before := cpuSeconds()
		time.Sleep(500 * time.Millisecond)
		if after := cpuSeconds(); after-before < 0.02+idle {
			return
		}
	}
}

// measure warms up with do(count), then runs do(0) to do(count-1), four at a time.
func measure(name string, count int, do func(int)) {
	count = scaled(count)
	do(count)
	settle()
	began, latency := time.Now(), make([]time.Duration, count)
	before := cpuSeconds()
	var next atomic.Int64
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				sent := time.Now()
				do(i)
				latency[i] = time.Since(sent)
			}
		})
	}
	all.Wait()
	settle()
	used := cpuSeconds() - before - idle*time.Since(began).Seconds()
	slices.Sort(latency)
	report(name, used/float64(count), latency[count/2])
}
