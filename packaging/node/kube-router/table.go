// Commits the controller's rules, and admits the pods that they cover.

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"k8s.io/klog/v2"
	"sigs.k8s.io/knftables"
)

// The worker drops the packets of other pods. See hosts/worker/filter_rules.h.
const admittedSet = "inet coxswain-gate admitted"

// Each pattern has a space, so that no object's name can match it.
var (
	// Logging needs kernel modules that a host may lack. The other rules would let a pod send ICMP to anybody, and
	// reach its host's servers in the range of NodePorts.
	unwantedRules = regexp.MustCompile(`(?m)^.*( log group |"allow icmp |"allow \w+ nodeport").*\n`)
	dnsExemption  = regexp.MustCompile(` counter return comment "allow cluster IP range"`)
	policyChain   = regexp.MustCompile(` comment "netpol (\S+/\S+?)(/Ingress|/Egress)?"`)
)

// table is the controller's nftables table. The controller runs nft for each policy and each pod. Here a sync is one
// transaction, so that no packet sees half of it. Only the goroutine of the syncs uses it.
type table struct {
	knftables.Interface
	cluster      *view
	failuresFile string
	requestSync  func()

	pending  string
	failures []string // of the current sync
	// After a failure each policy has its own transaction, and the controller closes only the pods of one that fails.
	isCareful  bool
	retryDelay time.Duration
}

func nft(rules string) error {
	command := exec.Command("nft", "-f", "-")
	command.Stdin = strings.NewReader(rules)
	output, err := command.CombinedOutput()
	if err == nil {
		return nil
	}
	klog.Errorf("nft: %v: %.2000s", err, output)
	firstLine, _, _ := strings.Cut(string(output), "\n")
	return fmt.Errorf("nft: %v: %.300s", err, firstLine)
}

func (t *table) commitPending() error {
	rules := t.pending
	t.pending = ""
	if rules == "" {
		return nil
	}
	return nft(rules)
}

func (t *table) Run(_ context.Context, tx *knftables.Transaction) error {
	// knftables ends an invalid transaction with a comment. Without its mark, nft rejects it.
	rules := strings.Replace(tx.String(), "# ERROR", "ERROR", 1)
	rules = unwantedRules.ReplaceAllString(rules, "")
	rules = dnsExemption.ReplaceAllString(rules, " meta l4proto { tcp, udp } th dport 53$0")
	policy := policyChain.FindStringSubmatch(rules)
	switch {
	case strings.Contains(rules, " jump KUBE-NWPLCY-TAIL "):
		t.pending += rules
		return t.endSync(rules)
	case policy != nil && t.isCareful:
		err := nft(rules)
		if err != nil {
			t.failures = append(t.failures, fmt.Sprintf("the policy %s allows nothing (%v)", policy[1], err))
		}
		return err
	case policy != nil || strings.Contains(rules, ` comment "podfw `) || strings.HasPrefix(rules, "delete chain "):
		t.pending += rules
		return nil
	}
	return nft(rules)
}

// List follows the deletions of a sync's stale chains.
func (t *table) List(ctx context.Context, objectType string) ([]string, error) {
	if err := t.commitPending(); err != nil {
		return nil, err
	}
	return t.Interface.List(ctx, objectType)
}

// endSync commits the sync, whose last rules are the jumps to the pods' chains.
func (t *table) endSync(jumps string) error {
	err := t.commitPending()
	if err != nil && !t.isCareful {
		t.isCareful = true
		t.requestSync()
		return err
	}
	if err != nil {
		t.failures = append(t.failures, fmt.Sprintf("the pods that a policy selects have no network (%v)", err))
	}
	gate := "flush set " + admittedSet + "\n"
	for _, one := range t.cluster.local {
		if one.isStored && !strings.Contains(jumps, " saddr "+one.pod.Status.PodIP+" ") {
			klog.Exit("the Node's address has changed")
		}
		if !one.isContested && (err == nil || !one.isSelected) {
			gate += fmt.Sprintf("add element %s { %q }\n", admittedSet, one.link)
		}
	}
	if err := nft(gate); err != nil {
		t.failures = append(t.failures, fmt.Sprintf("new pods have no network (%v)", err))
	}
	if t.isCareful = len(t.failures) > 0; t.isCareful {
		t.retryDelay = min(2*t.retryDelay+time.Second, time.Minute)
		time.AfterFunc(t.retryDelay, t.requestSync)
	} else {
		t.retryDelay = 0
	}
	check(os.WriteFile(t.failuresFile+".new", []byte(strings.Join(t.failures, "; ")), 0o600))
	check(os.Rename(t.failuresFile+".new", t.failuresFile))
	t.failures = nil
	return err
}
