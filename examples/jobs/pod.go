package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

// These values must agree with kubernetes/jobs.yaml.
const (
	statefulSet = "jobs" // also the name of its headless service
	nodePort    = ":7101"
	probePort   = ":8080"
	dataDir     = "/state/node" // a subdirectory, because fsGroup lets the group write to the volume itself
	tlsDir      = "/tls/"
	// The pod has 10 s more, so that Kubernetes does not kill it while it leaves.
	shutdownTimeout = 30 * time.Second
)

// adminAddr is reachable only from inside the pod, as with kubectl exec, so the API needs no tokens.
const adminAddr = "127.0.0.1:8101"

// runPod runs one replica of the StatefulSet until it gets SIGTERM. docs/guides/functions.md explains it.
func runPod(current release) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	config, err := podConfig(current.behaviors)
	if err != nil {
		return err
	}
	var started atomic.Pointer[node.Node]
	failed := make(chan error, 3)
	go func() { failed <- serve(probePort, probes(&started)) }() // before Start, which may wait for the other pods

	n, err := node.Start(ctx, config)
	if err != nil {
		return err
	}
	defer n.Close()
	started.Store(n)
	api, err := admin.New(n, admin.Options{})
	if err != nil {
		return err
	}
	go func() { failed <- serve(adminAddr, api) }()
	go func() {
		if err := ensure(ctx, n, current.options); err != nil && ctx.Err() == nil {
			slog.Error("cannot start the jobs; run the command deploy", "error", err)
		}
	}()

	select {
	case <-n.Done():
		return n.Err()
	case err = <-failed:
	case <-ctx.Done():
	}
	return errors.Join(err, n.Leave(context.Background()))
}

// podConfig derives the node's configuration from the pod's name, so that all replicas have the same spec. The
// first three pods are the servers, and any further ones are agents.
func podConfig(behaviors []actor.Behavior) (node.Config, error) {
	name, err := os.Hostname()
	if err != nil {
		return node.Config{}, err
	}
	addrOf := func(pod string) string { return pod + "." + statefulSet + nodePort }
	config := node.Config{
		Name: supervisor.NodeName(name), DataDir: dataDir, Behaviors: actor.NewRegistry(), Slog: slog.Default(),
		LeaseTTL: 10 * time.Second, ShutdownTimeout: shutdownTimeout,
		RPC: node.RPCConfig{
			Listen: nodePort, Advertise: addrOf(name),
			TLS: &node.TLSFiles{CA: tlsDir + "ca.pem", Cert: tlsDir + name + ".pem", Key: tlsDir + name + "-key.pem"},
		},
	}
	config.Behaviors.Register(behaviors...)
	for i := range 3 {
		server := fmt.Sprintf("%s-%d", statefulSet, i)
		config.Servers = append(config.Servers, node.Server{Name: supervisor.NodeName(server), Addr: addrOf(server)})
	}
	return config, nil
}

// ensure starts the jobs of a new cluster. Ensure alone would give up while the names of the pods do not resolve yet.
func ensure(ctx context.Context, n *node.Node, options supervisor.Options) error {
	if err := n.WaitReady(ctx, 3); err != nil {
		return err
	}
	_, err := supervisor.Ensure(ctx, n, options)
	return err
}

// probes answers the kubelet. Liveness does not depend on the cluster, because a restart would not end an outage.
func probes(started *atomic.Pointer[node.Node]) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if n := started.Load(); n == nil || !n.Ready().Ready {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	return mux
}

func serve(addr string, h http.Handler) error {
	server := &http.Server{Addr: addr, Handler: h, ReadHeaderTimeout: 10 * time.Second}
	return server.ListenAndServe()
}
