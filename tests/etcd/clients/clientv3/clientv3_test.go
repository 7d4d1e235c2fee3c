// clientv3 and grpc-go, unchanged, against the servers in ETCD_ENDPOINTS. tests/etcd/clients_test.py runs this.
package clientv3_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	v3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal[T comparable](t *testing.T, got, want T) {
	if t.Helper(); got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func connect(t *testing.T, options ...grpc.DialOption) (*v3.Client, context.Context) {
	client := must(v3.New(v3.Config{Endpoints: strings.Split(os.Getenv("ETCD_ENDPOINTS"), ","), Logger: zap.NewNop(),
		MaxCallSendMsgSize: 8 << 20, DialOptions: options}))
	t.Cleanup(func() { client.Close() })
	return client, t.Context()
}

// Puts the keys PREFIX000000 and on, and returns the last revision.
func fill(client *v3.Client, prefix string, count, size int, options ...v3.OpOption) (revision int64) {
	for first := 0; first < count; first += 100 {
		var puts []v3.Op
		for i := first; i < first+100; i++ {
			puts = append(puts, v3.OpPut(fmt.Sprintf("%s%06d", prefix, i), fmt.Sprintf("%0*d", size, i), options...))
		}
		revision = must(client.Txn(client.Ctx()).Then(puts...).Commit()).Header.Revision
	}
	return revision
}

func TestMutexAndSTMProtectCounters(t *testing.T) {
	client, ctx := connect(t)
	must(client.Put(ctx, "locked", ""))
	var group sync.WaitGroup
	for range 5 {
		group.Go(func() {
			session := must(concurrency.NewSession(client))
			defer session.Close()
			for range 10 {
				mutex := concurrency.NewMutex(session, "mutex")
				must(0, mutex.Lock(ctx))
				must(client.Put(ctx, "locked", string(must(client.Get(ctx, "locked")).Kvs[0].Value)+"x"))
				must(0, mutex.Unlock(ctx))
				must(concurrency.NewSTM(client, func(stm concurrency.STM) error {
					stm.Put("stm", stm.Get("unset")+stm.Get("stm")+"x")
					return nil
				}))
			}
		})
	}
	group.Wait()
	equal(t, len(must(client.Get(ctx, "locked")).Kvs[0].Value), 50)
	equal(t, len(must(client.Get(ctx, "stm")).Kvs[0].Value), 50)
}

func TestAnElectionPassesOnWhenKeepalivesEnd(t *testing.T) {
	client, ctx := connect(t)
	first := must(concurrency.NewSession(client, concurrency.WithTTL(5)))
	must(0, concurrency.NewElection(first, "election").Campaign(ctx, "first"))
	second := concurrency.NewElection(must(concurrency.NewSession(client)), "election")
	longerThanTTL, cancel := context.WithTimeout(ctx, 7*time.Second)
	defer cancel()
	equal(t, second.Campaign(longerThanTTL, "second"), context.DeadlineExceeded)
	first.Orphan()
	must(0, second.Campaign(ctx, "second"))
	equal(t, string(must(second.Leader(ctx)).Kvs[0].Value), "second")
}

func TestLargeRequests(t *testing.T) {
	const count = 24_000
	client, ctx := connect(t)
	all := v3.WithPrefix()
	lease := must(client.Grant(ctx, 3600)).ID
	full := fill(client, "big/", count, 200, v3.WithLease(lease))
	equal(t, len(must(client.TimeToLive(ctx, lease, v3.WithAttachedKeys())).Keys), count)
	sorted := must(client.Get(ctx, "big/", all, v3.WithSort(v3.SortByValue, v3.SortDescend), v3.WithLimit(count-1)))
	equal(t, fmt.Sprintf("%s %d %t", sorted.Kvs[count-2].Key, sorted.Count, sorted.More), "big/000001 24000 true")
	watch := client.Watch(ctx, "big/", all, v3.WithPrevKV())
	txn := must(client.Txn(ctx).Then(v3.OpGet("big/", all), v3.OpDelete("big/000", all, v3.WithPrevKV()),
		v3.OpTxn(nil, []v3.Op{v3.OpGet("big/", all)}, nil)).Commit()).Responses
	equal(t, len(txn[0].GetResponseRange().Kvs), count)
	equal(t, len(txn[1].GetResponseDeleteRange().PrevKvs), 1000)
	equal(t, len(txn[2].GetResponseTxn().Responses[0].GetResponseRange().Kvs), count-1000)
	equal(t, len((<-watch).Events), 1000)
	must(client.Revoke(ctx, lease))
	equal(t, len((<-watch).Events), count-1000)
	equal(t, must(client.Get(ctx, "big/", all)).Count, 0)
	old := must(client.Get(ctx, "big/", all, v3.WithRev(full), v3.WithLimit(2000)))
	equal(t, fmt.Sprint(len(old.Kvs), old.Count, old.More), "2000 24000 true")
	fill(client, "wide/", 3000, 4000)
	equal(t, len(must(client.Get(ctx, "wide/", all)).Kvs), 3000)
	equal(t, len(must(client.Delete(ctx, "wide/", all, v3.WithPrevKV())).PrevKvs), 3000)
	_, err := client.Put(ctx, "huge", strings.Repeat("v", 1_600_000))
	equal(t, err, rpctypes.ErrRequestTooLarge)
	_, err = client.Put(ctx, "huge", strings.Repeat("v", 3<<20))
	equal(t, status.Code(err), codes.ResourceExhausted)
}

func TestAStalledStreamStopsNoOtherAndMissesNothing(t *testing.T) {
	client, ctx := connect(t, grpc.WithInitialWindowSize(64<<10))
	stalled := must(pb.NewWatchClient(client.ActiveConnection()).Watch(ctx))
	must(0, stalled.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte("slow/"), RangeEnd: []byte("slow0")}}}))
	must(stalled.Recv())
	other := client.Watch(ctx, "slow/001999")
	fill(client, "slow/", 2000, 2000)
	equal(t, len((<-other).Events), 1)
	for next := 0; next < 2000; {
		for _, event := range must(stalled.Recv()).Events {
			equal(t, string(event.Kv.Key), fmt.Sprintf("slow/%06d", next))
			next++
		}
	}
}

func TestThousandsOfStreamsAreCancelledWithoutHarm(t *testing.T) {
	client, ctx := connect(t)
	leases := pb.NewLeaseClient(client.ActiveConnection())
	ping := func(stream pb.Lease_LeaseKeepAliveClient) {
		must(0, stream.Send(&pb.LeaseKeepAliveRequest{ID: 1}))
		equal(t, must(stream.Recv()).TTL, 0)
	}
	kept := must(leases.LeaseKeepAlive(ctx))
	for range 2 {
		short, cancel := context.WithCancel(ctx)
		for range 3000 {
			must(leases.LeaseKeepAlive(short))
		}
		ping(must(leases.LeaseKeepAlive(short)))
		cancel()
		ping(kept)
	}
}

func TestHealthAndUnsupportedCalls(t *testing.T) {
	client, ctx := connect(t)
	checker, request := health.NewHealthClient(client.ActiveConnection()), &health.HealthCheckRequest{}
	equal(t, must(checker.Check(ctx, request)).Status, health.HealthCheckResponse_SERVING)
	equal(t, must(must(checker.Watch(ctx, request)).Recv()).Status, health.HealthCheckResponse_SERVING)
	_, err := client.UserList(ctx)
	equal(t, status.Code(err), codes.Unimplemented)
}
