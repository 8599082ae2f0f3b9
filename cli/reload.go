package cli

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli/config"
	"github.com/supnode/supnode/live"
)

// closing is how long after a SIGHUP a terminal may take to be gone: a shell that ends tells its jobs first.
const closing = time.Second

// upkeep is what a node that runs takes up again from its files: tokens and certificates when they change, and at a SIGHUP
// these and the log level at once. A SIGHUP from a terminal that closes is a signal to leave.
type upkeep struct {
	file    string
	log     hclog.Logger
	tokens  *admin.Tokens
	hangups chan os.Signal
	leave   chan<- os.Signal

	mu    sync.Mutex // guards files
	files []func()   // that look at files now
}

// keepUp begins the upkeep of the node that a config file describes; end ends it.
func keepUp(file string, cfg *config.Config, log hclog.Logger, leave chan<- os.Signal) (u *upkeep, end func()) {
	u = &upkeep{file: file, log: log, tokens: admin.NewTokens(cfg.Admin.Tokens), hangups: make(chan os.Signal, 1), leave: leave}
	attached := !signal.Ignored(syscall.SIGHUP) && hasTerminal() // nohup: the terminal may go
	signal.Notify(u.hangups, syscall.SIGHUP)
	ctx, cancel := context.WithCancel(context.Background())
	var tasks sync.WaitGroup
	tasks.Go(func() { u.run(ctx, attached) })
	if path := cfg.Admin.TokensFile; path != "" {
		f := &live.Files{Name: "admin.tokens_file", Paths: []string{path}, Log: log, Read: func() error {
			list, warnings, err := config.LoadTokens(path)
			if err != nil {
				return err
			}
			u.tokens.Set(list)
			for _, w := range warnings {
				log.Warn(w)
			}
			return nil
		}}
		u.also(f.Look)
		tasks.Go(func() { f.Run(ctx) })
	}
	return u, func() {
		signal.Stop(u.hangups)
		cancel()
		tasks.Wait()
	}
}

// also has a SIGHUP look at further files.
func (u *upkeep) also(look func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.files = append(u.files, look)
}

func (u *upkeep) run(ctx context.Context, attached bool) {
	var gone <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-gone:
			gone = nil
		case <-u.hangups:
			if !attached || hasTerminal() {
				u.reread()
			}
			if attached {
				gone = time.After(closing)
			}
		}
		if attached && !hasTerminal() {
			attached = false
			select {
			case u.leave <- syscall.SIGHUP:
			case <-ctx.Done():
			}
		}
	}
}

// reread takes up what can be taken up while the node runs.
func (u *upkeep) reread() {
	u.log.Info("SIGHUP: reading certificates, tokens and the log level again; other changes of the config file need a restart")
	if cfg, err := config.Load(u.file); err != nil {
		u.log.Error("the config file cannot be used: the log level stays", "error", err)
	} else {
		u.log.SetLevel(hclog.LevelFromString(cfg.Log.Level))
	}
	u.mu.Lock()
	files := u.files
	u.mu.Unlock()
	for _, look := range files {
		look()
	}
}

// hasTerminal reports whether this process has a terminal that could hang up; one that did is none any more.
func hasTerminal() bool {
	f, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NOCTTY|syscall.O_NONBLOCK, 0)
	if err == nil {
		f.Close()
	}
	return err == nil
}
