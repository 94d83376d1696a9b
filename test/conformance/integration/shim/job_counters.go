package main

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/kubernetes/shim/hook"
)

const controllersPort = "10257"

var (
	jobSeries  = regexp.MustCompile(`(?m)^job_controller_(\w+_total)\{(.*)\} (\S+)$`)
	labelValue = regexp.MustCompile(`="(.*?)"`)
)

// The tests give a series' label values without their names.
func seriesKey(name string, labelValues []string) string {
	return name + " " + strings.Join(slices.Sorted(slices.Values(labelValues)), ",")
}

// jobCounters has the totals of all Job controllers that this set has run. The caller holds the mutex.
func (c *controllerSet) jobCounters() map[string]float64 {
	values := map[string]float64{}
	maps.Copy(values, c.carried)
	if !slices.Contains(c.running, "job") {
		return values
	}
	config := rest.Config{Host: "https://127.0.0.1:" + controllersPort, TLSClientConfig: rest.TLSClientConfig{Insecure: true}}
	client := kubernetes.NewForConfigOrDie(&config).RESTClient()
	var page []byte
	check(wait.PollImmediate(10*time.Millisecond, time.Minute, func() (done bool, err error) {
		select {
		case <-c.process.exited:
			return true, nil
		default:
		}
		page, err = client.Get().AbsPath("/metrics").SetHeader("Accept", "text/plain").DoRaw(context.Background())
		return err == nil, nil
	}))
	for _, series := range jobSeries.FindAllStringSubmatch(string(page), -1) {
		var labels []string
		for _, label := range labelValue.FindAllStringSubmatch(series[2], -1) {
			labels = append(labels, label[1])
		}
		values[seriesKey(series[1], labels)] += must(strconv.ParseFloat(series[3], 64))
	}
	return values
}

func init() {
	hook.ResetJobCounters = func() {
		if len(servers) > 0 {
			c := &newest().controllers
			c.change(func() { c.atReset = c.jobCounters() })
		}
	}
	hook.JobCounter = func(name string, labelValues []string) (value float64, err error) {
		c, key := &newest().controllers, seriesKey(name, labelValues)
		c.change(func() { value = c.jobCounters()[key] - c.atReset[key] })
		return
	}
}
