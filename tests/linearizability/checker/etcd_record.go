package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

const (
	requestsPerSecond = 100
	// Each write with an unknown outcome widens the search, so a request outlasts an election.
	requestTimeout = 5 * time.Second
	settleTimeout  = 3 * time.Minute
)

var etcdLoads = map[string]traffic.Traffic{
	"put":                      traffic.EtcdPut,
	"put-delete-lease":         traffic.EtcdPutDeleteLease,
	"kubernetes":               traffic.Kubernetes,
	"kubernetes-create-delete": traffic.KubernetesCreateDelete,
}

// A porcupine.Operation with the types that JSON needs.
type etcdOperation struct {
	Stream       int
	Call, Return int64
	Request      model.EtcdRequest
	Response     model.MaybeEtcdResponse
}

type etcdClientHistory struct {
	Operations []etcdOperation
	Watches    []model.WatchOperation
}

type etcdHistory struct {
	Load    string
	Clients []etcdClientHistory
}

func historyOf(load string, reports []report.ClientReport) etcdHistory {
	history := etcdHistory{Load: load}
	for _, each := range reports {
		recorded := etcdClientHistory{Watches: each.Watch}
		for _, op := range each.KeyValue {
			recorded.Operations = append(recorded.Operations, etcdOperation{
				op.ClientId, op.Call, op.Return, op.Input.(model.EtcdRequest), op.Output.(model.MaybeEtcdResponse)})
		}
		history.Clients = append(history.Clients, recorded)
	}
	return history
}

// Watches all keys, and compacts only what it has seen. So the history has the events of every revision, from which
// orderOfWrites tells which requests with an unknown outcome were applied.
type chronicler struct {
	client *client.RecordingClient
	seen   atomic.Int64 // All events up to this revision are recorded.
}

func (c *chronicler) watch(ctx context.Context) {
	for c.seen.Store(1); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		for response := range c.client.Watch(ctx, "", c.seen.Load()+1, true, false, true) {
			if count := len(response.Events); count > 0 {
				c.seen.Store(response.Events[count-1].Kv.ModRevision)
			}
		}
	}
}

// Stays a period behind, so that reads and watches of old revisions both succeed and fail.
func (c *chronicler) compact(ctx context.Context, finish <-chan struct{}) {
	for previous := int64(0); ; {
		revision := c.seen.Load()
		select {
		case <-finish:
			return
		case <-time.After(2 * time.Second):
		}
		if revision > previous {
			limited, cancel := context.WithTimeout(ctx, requestTimeout)
			_, _ = c.client.Compact(limited, revision) // The history has the outcome.
			cancel()
			previous = revision
		}
	}
}

// Records reads that may be stale as if they were linearizable. The validators must reject the history.
func recordSerializableReads(endpoint string, clients *client.ClientSet, finish <-chan struct{}) report.ClientReport {
	plain, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()})
	exitOn(err)
	defer plain.Close()
	reads := model.NewAppendableHistory(clients.IdentityProvider())
	for {
		select {
		case <-finish:
			return report.ClientReport{KeyValue: reads.Operations()}
		case <-time.After(100 * time.Millisecond):
		}
		limited, cancel := context.WithTimeout(context.Background(), requestTimeout)
		call := time.Since(clients.BaseTime())
		response, err := plain.Get(limited, "key0", clientv3.WithSerializable())
		reads.AppendRange("key0", "", 0, 0, false, call, time.Since(clients.BaseTime()), response, err)
		cancel()
	}
}

// etcd's validators need a history that ends with a successful write. Returns its revision.
func writeLast(ctx context.Context, endpoints []string, clients *client.ClientSet) int64 {
	writer, err := clients.NewClient(endpoints)
	exitOn(err)
	for attempt := 0; ; attempt++ {
		exitOn(ctx.Err())
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		response, err := writer.Put(limited, "last", fmt.Sprint("attempt-", attempt))
		cancel()
		if err == nil {
			return response.Header.Revision
		}
		time.Sleep(time.Second)
	}
}

func recordEtcd(loadName string, endpoints []string, serializable string) etcdHistory {
	load, known := etcdLoads[loadName]
	if !known {
		exitOn(fmt.Errorf("unknown load %q", loadName))
	}
	traffic.RequestTimeout = requestTimeout
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	quiet := zap.NewNop()
	clients := client.NewSet(identity.NewIDProvider(), time.Now())
	exitOn(traffic.CheckEmptyDatabaseAtStart(ctx, quiet, endpoints, clients))

	own, err := clients.NewClient(endpoints)
	exitOn(err)
	chronicle := chronicler{client: own}
	var watching, working sync.WaitGroup
	watching.Go(func() { chronicle.watch(ctx) })
	// Every node must deliver the events up to the last revision, also one that was down.
	lastRevision := make(chan int64, 1)
	everyNodeDelivered := make(chan error, 1)
	go func() {
		everyNodeDelivered <- client.CollectClusterWatchEvents(ctx, client.CollectClusterWatchEventsParam{
			Lg: quiet, Endpoints: endpoints, MaxRevisionChan: lastRevision, ClientSet: clients})
	}()

	finish := make(chan struct{})
	requests := traffic.RunTrafficLoopParam{
		QPSLimiter:                         rate.NewLimiter(requestsPerSecond, requestsPerSecond/4),
		IDs:                                clients.IdentityProvider(),
		LeaseIDStorage:                     identity.NewLeaseIDStorage(),
		NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(2),
		KeyStore:                           traffic.NewKeyStore(10, "key"),
		Storage:                            traffic.NewKubernetesStorage(),
		Finish:                             finish,
	}
	writers := traffic.KeyValue{MemberClientCount: max(4, len(endpoints)), ClusterClientCount: 2}
	exitOn(traffic.SimulateKeyValueTraffic(ctx, &working, &writers, endpoints, clients, load, requests))
	watchers := traffic.WatchDefault
	exitOn(traffic.SimulateWatchTraffic(ctx, &working, &watchers, endpoints, clients, load, traffic.RunWatchLoopParam{
		Config: watchers, QPSLimiter: requests.QPSLimiter, KeyStore: requests.KeyStore, Storage: requests.Storage,
		Finish: finish, Logger: quiet}))
	working.Go(func() { chronicle.compact(ctx, finish) })
	var control report.ClientReport
	if serializable != "" {
		working.Go(func() { control = recordSerializableReads(serializable, clients, finish) })
	}
	fmt.Println("recording")
	_, _ = io.Copy(io.Discard, os.Stdin)
	close(finish)
	working.Wait()

	settling, stopSettling := context.WithTimeout(ctx, settleTimeout)
	defer stopSettling()
	revision := writeLast(settling, endpoints, clients)
	lastRevision <- revision
	select {
	case err := <-everyNodeDelivered:
		exitOn(err)
	case <-settling.Done():
		exitOn(fmt.Errorf("a node's watch has not reached revision %d", revision))
	}
	for chronicle.seen.Load() < revision {
		exitOn(settling.Err())
		time.Sleep(50 * time.Millisecond)
	}
	cancel()
	watching.Wait()
	return historyOf(loadName, append(clients.Reports(), control))
}
