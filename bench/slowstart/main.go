// Command slowstart stands for a service that computes before it listens, such as a JVM. Its arguments are the
// Unix socket of the benchmark and the directory of the hosts' cgroups.
//
// It connects to that socket, and reads the CPU time that it must use. It writes one byte once it serves HTTP on
// PORT, and keeps the connection open until it dies.
package main

import (
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/bench/internal/quota"
)

func main() {
	if err := run(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func run(socket, hosts string) error {
	if err := quota.JoinCommands(hosts, os.Getenv("SUPNODE_NODE")); err != nil {
		return err
	}
	benchmark, err := net.Dial("unix", socket)
	if err != nil {
		return err
	}
	defer benchmark.Close()
	var work time.Duration
	if _, err := fmt.Fscanln(benchmark, (*int64)(&work)); err != nil {
		return err
	}
	for used := (unix.Timespec{}); time.Duration(used.Nano()) < work; {
		if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used); err != nil {
			return err
		}
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("PORT"))
	if err != nil {
		return err
	}
	if _, err := benchmark.Write([]byte{1}); err != nil {
		return err
	}
	return http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
}
