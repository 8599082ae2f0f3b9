package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// Requests are single bytes.
const (
	ping     = 'p' // echoed
	download = 'd' // answered with downloadSize bytes

	downloadSize = 128 << 20
	rounds       = 9
)

func serve(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	data := make([]byte, downloadSize)
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		go func() { // ends with its connection
			defer conn.Close()
			for request := []byte{0}; ; {
				if _, err := conn.Read(request); err != nil {
					return
				}
				if request[0] == download {
					conn.Write(data)
				} else {
					conn.Write(request)
				}
			}
		}()
	}
}

// call sends a request and reads size bytes.
func call(conn net.Conn, request byte, size int) error {
	conn.SetDeadline(time.Now().Add(time.Minute))
	_, err := conn.Write([]byte{request})
	for buf := make([]byte, min(size, 256<<10)); size > 0 && err == nil; size -= len(buf) {
		_, err = io.ReadFull(conn, buf)
	}
	return err
}

// timeCall returns the seconds that a call on a new connection takes.
func timeCall(addr string, request byte, size int) (float64, error) {
	start := time.Now()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	err = call(conn, request, size)
	return time.Since(start).Seconds(), err
}

func setupTime(addr string) (micros float64, err error) {
	times := make([]float64, 100)
	for i := range times {
		if times[i], err = timeCall(addr, ping, 1); err != nil {
			return 0, err
		}
	}
	return median(times) * 1e6, nil
}

func throughput(addr string) (mibPerSecond float64, err error) {
	seconds, err := timeCall(addr, download, downloadSize)
	return (downloadSize >> 20) / seconds, err
}

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}

// compare alternates between the two proxies, so that other load affects both alike.
func compare(name, target string, measure func(string) (float64, error), forward, haproxy string) error {
	var ours, theirs []float64
	for range rounds {
		a, errA := measure(forward)
		b, errB := measure(haproxy)
		if err := errors.Join(errA, errB); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		ours, theirs = append(ours, a), append(theirs, b)
	}
	fmt.Printf("%-36s %9.0f %9.0f %6.2f  %s\n", name, median(ours), median(theirs), median(ours)/median(theirs), target)
	return nil
}
