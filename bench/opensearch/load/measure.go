// Sends requests from concurrent clients, and measures their rate, their latency and the server's CPU time.
package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

type row struct {
	Workload  string  `json:"workload"`
	Ops       int     `json:"ops"`
	PerSecond float64 `json:"ops_per_second"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
	Errors    int     `json:"errors"`
	CPU       float64 `json:"server_cpu_us"` // Per operation.
}

const clockTickUs = 10_000

var (
	client = &http.Client{
		Timeout:   2 * time.Minute,
		Transport: &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true},
	}
	requests atomic.Int64
)

// serverCPU returns the user and system time of the processes of --pids, in microseconds.
func serverCPU() (us float64) {
	for _, pid := range pids {
		stat := must(os.ReadFile("/proc/" + pid + "/stat"))
		for _, ticks := range strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))[11:13] {
			us += must(strconv.ParseFloat(ticks, 64)) * clockTickUs
		}
	}
	return us
}

// call sends a request to the next server of --url, and returns the status and the body.
func call(method, path, contentType string, body []byte) (int, []byte, error) {
	server := urls[int(requests.Add(1))%len(urls)]
	request := must(http.NewRequest(method, server+path, bytes.NewReader(body)))
	if body != nil {
		request.Header.Set("content-type", contentType)
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}

func quantileUs(sorted []time.Duration, q float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return float64(sorted[int(q*float64(len(sorted)))].Nanoseconds()) / 1000
}

// run calls `succeeds` with 0, 1, 2 and so on, until it has made `count` calls or `limit` has passed.
func run(name string, clients int, count int64, limit time.Duration, succeeds func(n int64) bool) row {
	var next, errors atomic.Int64
	var group sync.WaitGroup
	latencies := make([][]time.Duration, clients)
	start, cpuBefore := time.Now(), serverCPU()
	for i := range latencies {
		group.Go(func() {
			for n := next.Add(1) - 1; n < count && time.Since(start) < limit; n = next.Add(1) - 1 {
				began := time.Now()
				if !succeeds(n) {
					errors.Add(1)
				}
				latencies[i] = append(latencies[i], time.Since(began))
			}
		})
	}
	group.Wait()
	seconds := time.Since(start).Seconds()
	all := slices.Concat(latencies...)
	slices.Sort(all)
	return row{name, len(all), float64(len(all)) / seconds, quantileUs(all, 0.5), quantileUs(all, 0.99),
		int(errors.Load()), (serverCPU() - cpuBefore) / float64(max(len(all), 1))}
}

func (r row) String() string {
	return fmt.Sprintf("%-14s %8.0f ops/s  p50 %8.0f us  p99 %8.0f us  server CPU %7.0f us  %d errors",
		r.Workload, r.PerSecond, r.P50, r.P99, r.CPU, r.Errors)
}
