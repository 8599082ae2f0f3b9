//go:build integration

package systemd

import (
	"fmt"
	"log"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// loadProgram is the guest's copy of this test program. With the arguments "load NAME MIB", it runs that load.
	loadProgram = "/usr/local/bin/load"
	mib         = 1 << 20
)

// loads never return. They get a size in MiB.
var loads = map[string]func(size int){
	// The slow leak takes its size at once, and then 2 MiB a second. Like an interpreter, it keeps reading its code.
	"slow-leak": func(size int) {
		allocate(size)
		for began, leaked := time.Now(), 0; ; time.Sleep(500 * time.Millisecond) {
			for ; leaked < int(2*time.Since(began).Seconds()); leaked++ {
				allocate(1)
			}
			readFile("/proc/self/exe")
		}
	},
	"allocation": func(int) {
		for {
			allocate(1)
		}
	},
	"threads": func(int) {
		const threads = 64
		runtime.GOMAXPROCS(threads)
		for range threads {
			go func() {
				for runtime.LockOSThread(); ; {
					_ = time.Now()
				}
			}()
		}
		select {}
	},
	"writes": func(size int) {
		f, err := os.Create("/var/tmp/writes")
		for i, block := 0, make([]byte, mib); err == nil; i++ {
			_, err = f.WriteAt(block, int64(i%size*mib))
		}
		log.Fatal(err)
	},
	"log": func(int) {
		for line := strings.Repeat("x", 200); ; {
			fmt.Println(line)
		}
	},
	// A steady app uses two thirds of its memory now and then.
	"steady": func(size int) {
		memory := allocate(size)
		for ; ; time.Sleep(5 * time.Second) {
			touch(memory[len(memory)/3:])
			fmt.Println("steady")
		}
	},
	// A database has a small heap, and reads a file that is larger than the memory.
	"database": func(size int) {
		allocate(100)
		f, err := os.Create("/var/tmp/database")
		if err != nil || f.Truncate(int64(size*mib)) != nil {
			log.Fatal("cannot create the database")
		}
		for readFile(f.Name()); ; time.Sleep(5 * time.Second) {
			readFile("/proc/self/exe")
			fmt.Println("steady")
		}
	},
}

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == "load" {
		size, _ := strconv.Atoi(os.Args[3])
		loads[os.Args[2]](size)
	}
	os.Exit(m.Run())
}

func allocate(size int) []byte {
	memory, err := unix.Mmap(-1, 0, size*mib, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		log.Fatal(err)
	}
	touch(memory)
	return memory
}

func touch(memory []byte) {
	for i := 0; i < len(memory); i += os.Getpagesize() {
		memory[i]++
	}
}

var readBuffer = make([]byte, 128<<10)

func readFile(path string) {
	f, err := os.Open(path)
	if err != nil {
		log.Fatal(err)
	}
	defer f.Close()
	for err == nil {
		_, err = f.Read(readBuffer)
	}
}

// availableMemory returns MemAvailable in MiB.
func availableMemory(t *testing.T) int {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		t.Fatal(err)
	}
	kib, _ := strconv.Atoi(string(regexp.MustCompile(`MemAvailable: +(\d+)`).FindSubmatch(text)[1]))
	return kib >> 10
}
