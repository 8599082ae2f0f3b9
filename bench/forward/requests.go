package main

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// body is the application's response. Its last byte is in no header, so a client finds the end of a
// response without parsing it, and takes little of the CPU.
var body = strings.Repeat("x", 1023) + "~"

var getRoot = []byte("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")

// webClient is an HTTP/1.1 connection.
type webClient struct {
	net.Conn
	request, buf []byte
	end          []byte // of a response
}

// dialWeb returns a connection that has answered one request.
func dialWeb(scheme, addr string) (*webClient, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	if scheme == "https" {
		conn = tls.Client(conn, &tls.Config{ServerName: "localhost", InsecureSkipVerify: true})
	}
	c := &webClient{conn, getRoot, make([]byte, 4096), []byte(body[len(body)-1:])}
	_ = c.SetDeadline(time.Now().Add(2 * time.Minute)) // it is open
	if err := c.get(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *webClient) get() error {
	_, err := c.Write(c.request)
	for size := 0; err == nil && !bytes.HasSuffix(c.buf[:size], c.end); {
		var n int
		n, err = c.Read(c.buf[size:])
		size += n
		if err == nil && (size == len(c.buf) || !bytes.HasPrefix(c.buf[:size], []byte("HTTP/1.1 200"))) {
			err = fmt.Errorf("unexpected response %.300q", c.buf[:size])
		}
	}
	return err
}

// withClients calls f with n connections, so that a measurement excludes their handshakes.
func withClients(scheme, addr string, n int, f func([]*webClient) error) error {
	var clients []*webClient
	for range n {
		c, err := dialWeb(scheme, addr)
		if err != nil {
			return err
		}
		defer c.Close()
		clients = append(clients, c)
	}
	return f(clients)
}

// repeat calls do in n goroutines for a time, and returns the durations of all calls in order.
func repeat(n int, d time.Duration, do func(i int) error) ([]time.Duration, error) {
	var callers sync.WaitGroup
	times, errs, end := make([][]time.Duration, n), make([]error, n), time.Now().Add(d)
	for i := range n {
		callers.Go(func() {
			for more := true; more; {
				began := time.Now()
				errs[i] = do(i)
				now := time.Now()
				times[i], more = append(times[i], now.Sub(began)), errs[i] == nil && now.Before(end)
			}
		})
	}
	callers.Wait()
	return slices.Sorted(slices.Values(slices.Concat(times...))), cmp.Or(errs...)
}
