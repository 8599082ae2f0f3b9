package main

import (
	"io"
	"log"
	"net/http"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// computeIfAsked uses the CPU time that the harness names at url, as a JVM does when it starts. All replicas
// choose the same processor, so that they wait for each other on any machine.
func computeIfAsked(url string) {
	harness := http.Client{Timeout: time.Second, Transport: provider.Transport}
	res, err := harness.Get(url)
	if err != nil {
		return // a fault may have cut the network
	}
	text, _ := io.ReadAll(res.Body)
	res.Body.Close()
	work, err := time.ParseDuration(string(text))
	if err != nil {
		return
	}

	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine, and its affinity with it
		done <- spinOnFirstProcessor(work)
	}()
	if err := <-done; err != nil {
		log.Fatal(err)
	}
	if res, err = provider.Post(url, "", nil); err != nil {
		log.Fatal(err)
	}
	res.Body.Close()
}

func spinOnFirstProcessor(work time.Duration) error {
	var allowed, first unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return err
	}
	for cpu := 0; first.Count() == 0; cpu++ {
		if allowed.IsSet(cpu) {
			first.Set(cpu)
		}
	}
	err := unix.SchedSetaffinity(0, &first)
	for used := (unix.Timespec{}); err == nil && time.Duration(used.Nano()) < work; {
		err = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used)
	}
	return err
}
