// Package testserver replaces its namesake in k8s.io/apiserver: each storage test gets a Sandstore node of its own.
package testserver

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.uber.org/zap"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

type Config struct{ WatchProgressNotifyInterval time.Duration }

func NewTestConfig(testing.TB) *Config { return &Config{10 * time.Minute} }

func check(t testing.TB, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func freeAddresses(t testing.TB) (addresses [3]string) {
	for i := range addresses {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		defer listener.Close()
		addresses[i] = listener.Addr().String()
	}
	return addresses
}

func RunEtcd(t testing.TB, config *Config) *kubernetes.Client {
	if config == nil {
		config = NewTestConfig(t)
	}
	at := freeAddresses(t)
	node := exec.Command(os.Getenv("SANDSTORE"), "node", "--node-id=n", "--peers=n="+at[0], "--listen="+at[0],
		"--http-listen="+at[1], "--etcd-api-listen="+at[2], "--data-dir="+t.TempDir(),
		"--etcd-api-progress-interval="+fmt.Sprint(config.WatchProgressNotifyInterval.Milliseconds(), "ms"))
	node.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, node.Start())
	t.Cleanup(func() { node.Process.Kill(); node.Wait() })
	client, err := kubernetes.New(clientv3.Config{Endpoints: at[2:], Logger: zap.NewNop()})
	check(t, err)
	t.Cleanup(func() { client.Close() })
	ready, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err = client.KV.Get(ready, "ready")
	check(t, err)
	client.KV = storagetesting.NewKVRecorder(client.KV)
	client.Kubernetes = storagetesting.NewKubernetesRecorder(client.Kubernetes)
	return client
}
