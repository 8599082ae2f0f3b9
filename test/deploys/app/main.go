//go:build linux

// Command app is the web app of package deploys. Its flags choose what kind of app it is, and its image
// has its version.
package main

import (
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

var (
	state     = flag.String("state", "", "directory that stands for a database, and has a file for each process")
	warmUp    = flag.Duration("warm-up", 0, "time before every start listens")
	migration = flag.Duration("migrate", 0, "duration of the migration that each update runs once")
	gate      = flag.String("gate", "", "file whose creation ends the migration sooner")
	version   = flag.String("version", "", "version of an app that runs without an image, and listens at $PORT")
	early     = flag.Bool("listen-early", false, "answer 503 during the migration")
	queue     = flag.Duration("queue", 0, "delay of every response once visitors have arrived")
	cache     = flag.String("cache", "", "address of an optional cache")
	defect    = flag.String("defect", "exit", "what the version named bad does: exit, hang, port or 503")
)

// pageTimeout is how long a page may take before the app gives up on it.
const pageTimeout = 8 * time.Second

type app struct {
	version string
	record  *os.File

	migrating, visited, hung atomic.Bool
	sockets                  sync.Map // set of net.Conn
}

func main() {
	role := os.Args[1] // only a label; every role listens
	check(flag.CommandLine.Parse(os.Args[2:]))
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGUSR1)
	a := &app{version: *version}
	if a.version == "" {
		page, err := os.ReadFile("/www/index.html")
		check(err)
		a.version = string(page)
	}
	a.register(role)
	go a.start()
	<-stop
	if a.migrating.Load() {
		log.Fatal("the migration was interrupted")
	}
	for conn := range a.sockets.Range {
		fmt.Fprint(conn.(net.Conn), "\x88\x02\x03\xe9") // a close frame with code 1001
	}
	a.exit(0)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// register creates a file that is locked while the process lives, and that remains if it is killed.
func (a *app) register(role string) {
	var err error
	a.record, err = os.CreateTemp(*state, "process."+role+"."+a.version+".")
	check(err)
	check(syscall.Flock(int(a.record.Fd()), syscall.LOCK_EX))
	check(a.record.Truncate(1)) // the test ignores it until now
}

func (a *app) exit(status int) {
	check(os.Remove(a.record.Name()))
	os.Exit(status)
}

func (a *app) has(name string) bool { return a.version == "bad" && *defect == name }

func (a *app) start() {
	if a.has("exit") {
		a.exit(1)
	}
	a.hung.Store(a.has("hang"))
	time.Sleep(*warmUp)
	done := filepath.Join(*state, "schema."+a.version)
	if _, err := os.Stat(done); err != nil && *migration > 0 && a.version != "v1" {
		a.migrating.Store(true)
		fmt.Println("migrating to", a.version)
		if *early {
			go a.migrate(done)
		} else {
			a.migrate(done)
		}
	}
	addr := ":80"
	if a.has("port") {
		addr = ":81"
	} else if *version != "" {
		addr = "127.0.0.1:" + os.Getenv("PORT")
	}
	check(http.ListenAndServe(addr, a))
}

func (a *app) migrate(done string) {
	for end := time.Now().Add(*migration); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if _, err := os.Stat(*gate); err == nil {
			break
		}
	}
	check(os.WriteFile(done, nil, 0o644))
	a.migrating.Store(false)
}

func (a *app) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case a.hung.Load():
		<-r.Context().Done()
	case a.migrating.Load(), a.has("503"):
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/crash":
		a.exit(1)
	case r.URL.Path == "/hang":
		a.hung.Store(true)
	case r.URL.Path == "/socket":
		conn, _, err := http.NewResponseController(w).Hijack()
		check(err)
		a.sockets.Store(conn, nil)
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	case r.URL.Path == "/health":
		if a.visited.Load() {
			time.Sleep(*queue)
		}
	default:
		a.servePage(w)
	}
}

func (a *app) servePage(w http.ResponseWriter) {
	a.visited.Store(true)
	time.Sleep(*queue)
	if *cache != "" {
		client := http.Client{Timeout: pageTimeout}
		if res, err := client.Get("http://" + *cache); err == nil {
			res.Body.Close()
		} else if os.IsTimeout(err) {
			w.WriteHeader(http.StatusGatewayTimeout)
		}
	}
	fmt.Fprint(w, a.version)
}
