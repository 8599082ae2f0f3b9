package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"

	"github.com/supnode/supnode/bench/actors"
	"github.com/supnode/supnode/bench/subprocess"
	"github.com/supnode/supnode/rpc"
)

// The echo is the least that a leader can do for a renewal: one read and one write on a TLS connection.

const (
	echoArg     = "tls-echo"
	echoClients = 1000
	echoSize    = 48 // about a renewal or a grant
)

// echoConfig is the first input of the server's process, and of the clients'.
type echoConfig struct {
	Files    rpc.TLSFiles
	Addr     string // empty for the server
	Interval time.Duration
}

// measureEcho places the server like the leader, and the clients like the load generator.
func (b *bench) measureEcho(ctx context.Context, v *version) (err error) {
	dir, err := os.MkdirTemp(b.dir, "echo-")
	if err != nil {
		return err
	}
	ca, err := rpc.NewCA(dir, 0)
	if err != nil {
		return err
	}
	cfg := echoConfig{Interval: b.lease.H}
	if cfg.Files, err = ca.IssueNode(dir, echoArg, nil, 0); err != nil {
		return err
	}
	var watchers sync.WaitGroup
	defer watchers.Wait()
	pids := map[int]int{} // by core
	for _, core := range []int{leaderCore, sharedCore} {
		process, err := subprocess.Start[string]("", &watchers, nil, echoArg)
		if err != nil {
			return err
		}
		defer process.End(ctx)
		pids[core] = process.Cmd.Process.Pid
		if err := process.Send(cfg); err != nil {
			return err
		}
		cfg.Addr, err = process.Answer(ctx)
		if err := errors.Join(err, actors.PinProcess(pids[core], core)); err != nil {
			return err
		}
	}
	if err := sleep(ctx, b.lease.TTL); err != nil {
		return err
	}
	before := actors.ProcessCPU(pids[leaderCore])
	if err := sleep(ctx, idleLength); err != nil {
		return err
	}
	v.add(tlsEcho, 100*(actors.ProcessCPU(pids[leaderCore])-before).Seconds()/idleLength.Seconds())
	return nil
}

func isEcho() bool { return len(os.Args) == 2 && os.Args[1] == echoArg }

// runEcho prints the server's address once it is ready. It exits with all its goroutines when stdin is closed.
func runEcho() (err error) {
	var cfg echoConfig
	if err := json.NewDecoder(os.Stdin).Decode(&cfg); err != nil {
		return err
	}
	if cfg.Addr == "" {
		cfg.Addr, err = startEchoServer(cfg.Files)
	} else {
		err = startEchoClients(cfg)
	}
	if err != nil {
		return err
	}
	if err := json.NewEncoder(os.Stdout).Encode(cfg.Addr); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

func startEchoServer(files rpc.TLSFiles) (addr string, err error) {
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		return "", err
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		return "", err
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go io.CopyBuffer(conn, conn, make([]byte, echoSize))
		}
	}()
	return listener.Addr().String(), nil
}

func startEchoClients(cfg echoConfig) error {
	root, err := os.ReadFile(cfg.Files.CA)
	if err != nil {
		return err
	}
	trust := &tls.Config{ServerName: echoArg, RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(root)
	for range echoClients {
		conn, err := tls.DialWithDialer(&net.Dialer{Timeout: idleLength}, "tcp", cfg.Addr, trust)
		if err != nil {
			return err
		}
		go func() { log.Fatal("echo: ", sendEchoes(conn, cfg.Interval)) }()
	}
	return nil
}

func sendEchoes(conn net.Conn, interval time.Duration) error {
	message := make([]byte, echoSize)
	time.Sleep(rand.N(interval))
	for tick := time.Tick(interval); ; <-tick {
		if _, err := conn.Write(message); err != nil {
			return err
		}
		if _, err := io.ReadFull(conn, message); err != nil {
			return err
		}
	}
}
