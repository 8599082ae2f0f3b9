package privatenet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// rulesTimeout bounds one call of a program that installs rules.
const rulesTimeout = 20 * time.Second

// rulesWork is set once Check has succeeded.
var rulesWork atomic.Bool

// Check returns an error if the host cannot install the rules of SetUp. It tries them in a network of their own.
func Check() error {
	if rulesWork.Load() {
		return nil
	}
	if err := NetworkRules().install(context.Background(), syscall.CLONE_NEWNET); err != nil {
		return fmt.Errorf("network: private needs nftables or iptables, but neither works on this node; install one: %w", err)
	}
	rulesWork.Store(true)
	return nil
}

// install adds the rules to the network of the calling thread, unless cloneFlags gives each program a new one. It
// uses iptables if nft fails, which then has changed nothing.
func (r Rules) install(ctx context.Context, cloneFlags uintptr) error {
	load := func(rules, program string, args ...string) error {
		ctx, cancel := context.WithTimeout(ctx, rulesTimeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Stdin, cmd.SysProcAttr = strings.NewReader(rules), &syscall.SysProcAttr{Cloneflags: cloneFlags}
		if out, err := cmd.CombinedOutput(); err != nil {
			reason, _, _ := bytes.Cut(bytes.TrimSpace(out), []byte("\n"))
			return fmt.Errorf("%s: %w: %.200s", program, err, reason)
		}
		return nil
	}
	nftErr := load(r.Nft, "nft", "-f", "-")
	if nftErr == nil {
		return nil
	}
	err := load(r.IPv4, "iptables-restore", "--wait", "--noflush")
	if err == nil && r.IPv6 != "" && hasIPv6() {
		err = load(r.IPv6, "ip6tables-restore", "--wait", "--noflush")
	}
	if err != nil {
		return fmt.Errorf("%w; %w", nftErr, err)
	}
	return nil
}

func hasIPv6() bool {
	_, err := os.Stat("/proc/thread-self/net/if_inet6")
	return !errors.Is(err, os.ErrNotExist)
}
