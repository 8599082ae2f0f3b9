package daemon

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/host/reload"
)

// hangupGrace is how long the terminal may outlast a SIGHUP: an exiting shell signals its jobs
// first.
const hangupGrace = time.Second

// reloader reloads tokens and certificates when their files change, and these plus the log level
// on SIGHUP. A SIGHUP caused by a closing terminal shuts the node down instead.
type reloader struct {
	file     string
	log      hclog.Logger
	manager  *service
	tokens   *admin.Tokens
	failures health.Tasks
	hangups  chan os.Signal
	leave    chan<- os.Signal

	mu    sync.Mutex // guards files
	files []func()   // called on SIGHUP
}

// startReloader starts a reloader; end stops it. attached means that the node ends with its terminal.
func startReloader(
	file string, cfg *config.Config, log hclog.Logger, leave chan<- os.Signal, manager *service, attached bool,
) (r *reloader, end func()) {
	r = &reloader{
		file: file, log: log, manager: manager, tokens: admin.NewTokens(cfg.Admin.Tokens),
		hangups: make(chan os.Signal, 1), leave: leave,
	}
	signal.Notify(r.hangups, syscall.SIGHUP)
	ctx, cancel := context.WithCancel(health.WithTasks(context.Background(), &r.failures))
	var tasks sync.WaitGroup
	tasks.Go(func() { r.run(ctx, attached) })
	if path := cfg.Admin.TokensFile; path != "" {
		f := &reload.Files{Name: "admin.tokens_file", Paths: []string{path}, Log: log, Read: func() error {
			list, warnings, err := config.LoadTokens(path)
			if err != nil {
				return err
			}
			r.tokens.Set(list)
			for _, w := range warnings {
				log.Warn(w)
			}
			return nil
		}}
		r.onReload(f.Look)
		tasks.Go(func() { f.Run(ctx) })
	}
	return r, func() {
		signal.Stop(r.hangups)
		cancel()
		tasks.Wait()
	}
}

// onReload registers a function to call on SIGHUP.
func (r *reloader) onReload(look func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files = append(r.files, look)
}

func (r *reloader) run(ctx context.Context, attached bool) {
	var gone <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-gone:
			gone = nil
		case <-r.hangups:
			if !attached || hasTerminal() {
				r.reread()
			}
			if attached {
				gone = time.After(hangupGrace)
			}
		}
		if attached && !hasTerminal() {
			attached = false
			select {
			case r.leave <- syscall.SIGHUP:
			case <-ctx.Done():
			}
		}
	}
}

// reread reloads the settings that can change at run time.
func (r *reloader) reread() {
	defer r.manager.reloading()()
	r.log.Info("SIGHUP: reloading certificates, tokens and log level; other config changes require a restart")
	if cfg, err := config.Load(r.file); err != nil {
		r.log.Error("invalid config file; log level unchanged", "error", err)
	} else {
		r.log.SetLevel(hclog.LevelFromString(cfg.Log.Level))
	}
	r.mu.Lock()
	files := r.files
	r.mu.Unlock()
	for _, look := range files {
		look()
	}
}

// hasTerminal reports whether the process still has a controlling terminal.
func hasTerminal() bool {
	f, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NOCTTY|syscall.O_NONBLOCK, 0)
	if err == nil {
		f.Close()
	}
	return err == nil
}
