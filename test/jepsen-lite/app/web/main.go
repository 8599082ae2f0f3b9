// Command web is the shop of the workload app. It stores a row for each POST, and never retries.
//
// SIGUSR1 makes it answer 500 to everything, SIGHUP to everything but its health page, and SIGUSR2 repairs it.
package main

import (
	"cmp"
	"database/sql"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lib/pq"
)

// timeout limits each call to the database or the payment provider. It outlasts the pause of a backup.
const timeout = 15 * time.Second

var (
	db         *sql.DB
	lastSignal atomic.Value
	provider   = http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
)

func main() {
	switch os.Getenv("VERSION") {
	case "crashing":
		log.Fatal("this version cannot start")
	case "failing":
		lastSignal.Store(syscall.SIGUSR1)
	}
	computeIfAsked(os.Getenv("WORK"))
	connector, err := pq.NewConnector(cmp.Or(os.Getenv("DATABASE_URL"), "host=db user=postgres password="+os.Getenv("DB_PASSWORD")))
	if err != nil {
		log.Fatal(err)
	}
	connector.Dialer(dialer{})
	db = sql.OpenDB(connector)
	db.SetMaxOpenConns(10)
	db.SetConnMaxIdleTime(3 * time.Second) // a connection that a fault has broken must not fail a much later request
	if os.Getenv("VERSION") == "migrating" {
		if err := migrate(); err != nil {
			log.Fatal(err)
		}
	}

	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGHUP)
	go func() { log.Fatal(http.ListenAndServe(":3000", http.HandlerFunc(serve))) }()
	for s := range signals {
		lastSignal.Store(s)
	}
}

// migrate takes longer than a probe's default limit, unless another replica has already migrated.
func migrate() error {
	var done bool
	if err := db.QueryRow("select to_regclass('migrated') is not null").Scan(&done); err != nil || done {
		return err
	}
	time.Sleep(45 * time.Second)
	_, err := db.Exec("create table if not exists migrated ()")
	return err
}

func serve(w http.ResponseWriter, r *http.Request) {
	rows, state := r.URL.Path == "/rows", lastSignal.Load()
	switch {
	case r.Host != "shop.example.com" && r.URL.Path != "/local":
		http.Error(w, "unknown host", http.StatusBadRequest) // as Django does
	case state == syscall.SIGUSR1, state == syscall.SIGHUP && rows:
		http.Error(w, "out of order", http.StatusInternalServerError)
	case rows:
		answer, err := queryRows(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, answer)
	}
}

// queryRows lists the rows, or adds one and returns the number of earlier rows and the database's start time.
func queryRows(r *http.Request) (answer string, err error) {
	if r.Method == http.MethodGet {
		err = db.QueryRowContext(r.Context(), "select coalesce(json_agg(n), '[]') from visits").Scan(&answer)
		return answer, err
	}
	if delay, err := time.ParseDuration(r.FormValue("delay")); err == nil {
		time.Sleep(delay)
	}
	if r.FormValue("pay") != "" {
		res, err := provider.Get(os.Getenv("PROVIDER"))
		if err != nil {
			return "", err
		}
		res.Body.Close()
	}
	const insert = `insert into visits values ($1)
		returning (select count(*) from visits) || ' ' || (extract(epoch from pg_postmaster_start_time()) * 1000)::bigint`
	err = db.QueryRowContext(r.Context(), insert, r.FormValue("n")).Scan(&answer)
	return answer, err
}

// dialer gives each query a deadline. The driver alone would wait forever for a silent database.
type dialer struct{}

func (d dialer) Dial(network, addr string) (net.Conn, error) {
	return d.DialTimeout(network, addr, timeout)
}

func (dialer) DialTimeout(network, addr string, limit time.Duration) (net.Conn, error) {
	conn, err := net.DialTimeout(network, addr, limit)
	if err != nil {
		return nil, err
	}
	return timedConn{conn}, nil
}

type timedConn struct{ net.Conn }

func (c timedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(timeout)) // the write reports a closed connection
	return c.Conn.Write(p)
}
