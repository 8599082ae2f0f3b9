package courier_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/supnode/supnode/actor"
)

// Both nodes share this process, so these benchmarks are for profiling. bench/ measures separate
// processes against TCP (G10).

func BenchmarkRemoteCall(b *testing.B) {
	for name, callers := range map[string]int{"1": 1, "64": 64} {
		b.Run(name, func(b *testing.B) {
			from, to := pair(b)
			to.run("w", 1)
			ref, ctx := from.system.Ref("s", "w"), context.Background()
			b.ReportAllocs()
			var all sync.WaitGroup
			for range callers {
				all.Go(func() {
					for range b.N/callers + 1 {
						if _, err := add.Call(ctx, ref, 1); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			all.Wait()
		})
	}
}

func BenchmarkRemoteCast(b *testing.B) {
	from, to := pair(b)
	to.run("w", 1)
	ref, ctx := from.system.Ref("s", "w"), context.Background()
	b.ReportAllocs()
	for n := 0; n < b.N; {
		switch err := wall.Cast(ctx, ref, "hello"); {
		case err == nil:
			n++
		case errors.Is(err, actor.ErrBusy):
			runtime.Gosched()
		default:
			b.Fatal(err)
		}
	}
	if _, err := add.Call(ctx, ref, 1); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkCastVersusTCP alternates casts with length-prefixed messages over buffered TCP (G10). It
// compares CPU time, which is less sensitive to background load.
func BenchmarkCastVersusTCP(b *testing.B) {
	const each = 200_000
	from, to := pair(b)
	to.run("w", 1)
	ref, ctx := from.system.Ref("s", "w"), context.Background()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	best := [2]time.Duration{time.Hour, time.Hour}
	var last []byte
	kinds := []func() error{
		func() error {
			for n := 0; n < each; {
				err := nod.Cast(ctx, ref, n)
				if err == nil {
					n++
				} else if !errors.Is(err, actor.ErrBusy) {
					return err
				} else {
					time.Sleep(100 * time.Microsecond) // costs nothing
				}
			}
			_, err := add.Call(ctx, ref, 1)
			return err
		},
		func() error {
			done := make(chan error)
			go func() {
				c, err := l.Accept()
				if err != nil {
					done <- err
					return
				}
				defer c.Close()
				in := bufio.NewReaderSize(c, 64<<10)
				for i := 0; i < each && err == nil; i++ {
					var length []byte
					if length, err = in.Peek(4); err == nil {
						last = make([]byte, binary.LittleEndian.Uint32(length))
						_, _ = in.Discard(4)
						_, err = io.ReadFull(in, last)
					}
				}
				done <- err
			}()
			c, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				return err
			}
			defer c.Close()
			out := bufio.NewWriterSize(c, 64<<10)
			m := [16]byte{12}
			for range each {
				if _, err := out.Write(m[:]); err != nil {
					return err
				}
			}
			return errors.Join(out.Flush(), <-done)
		},
	}
	for b.Loop() {
		for i, f := range kinds {
			began := spent()
			if err := f(); err != nil {
				b.Fatal(err)
			}
			best[i] = min(best[i], spent()-began)
		}
	}
	b.ReportMetric(float64(best[0])/each, "cpu-ns/cast")
	b.ReportMetric(float64(best[0])/float64(best[1]), "cast/TCP")
}

// spent returns the CPU time of this process.
func spent() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
