package podman

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	sup "github.com/supnode/supnode/supervisor"
)

// Image is an image in Podman's storage.
type Image struct {
	Digest     sup.Digest      `json:"digest,omitempty"` // in its registry; of the index, if there is one
	ID         string          `json:"id"`
	StopSignal sup.StopSignal  `json:"stop_signal,omitempty"`
	Entrypoint string          `json:"entrypoint,omitempty"` // the first word of each
	Cmd        string          `json:"cmd,omitempty"`
	CmdWords   []string        `json:"cmd_words,omitempty"`
	User       string          `json:"user,omitempty"`
	Config     sup.ImageConfig `json:"config"`
}

// Program returns the name of the program that a container of the image starts.
func (i Image) Program(a sup.ExecArgs) string {
	return cmp.Or(a.Command, i.Entrypoint, first(a.Args), i.Cmd)
}

func first(words []string) string { return append(words[:len(words):len(words)], "")[0] }

// inspection is the output of podman image inspect.
type inspection struct {
	ID               string
	RepoTags         []string
	RepoDigests      []string
	Os, Architecture string
	Healthcheck      *healthcheck
	Config           struct {
		StopSignal, User, WorkingDir string
		Entrypoint, Cmd, Env         []string
		Volumes                      map[string]struct{}
	}
}

func inspect(ctx context.Context, name string) (inspection, error) {
	var list [1]inspection
	out, err := run(ctx, "image", "inspect", name)
	if err == nil {
		err = json.Unmarshal([]byte(out), &list)
	}
	return list[0], err
}

// describe rejects another platform's image, about which Podman only warns.
func (e *Engine) describe(i inspection, d sup.Digest) (Image, error) {
	if i.Os != "linux" || i.Architecture != runtime.GOARCH {
		return Image{}, fmt.Errorf("it was built for %s/%s, but this node is linux/%s", i.Os, i.Architecture, runtime.GOARCH)
	}
	image := Image{
		Digest: d, ID: i.ID, StopSignal: signalName(i.Config.StopSignal),
		Entrypoint: first(i.Config.Entrypoint), Cmd: first(i.Config.Cmd),
	}
	image.User, image.CmdWords = i.Config.User, i.Config.Cmd
	for volume := range i.Config.Volumes {
		image.Config.Volumes = append(image.Config.Volumes, path.Join("/", volume))
	}
	slices.Sort(image.Config.Volumes)
	image.Config.Volumes = slices.Compact(image.Config.Volumes)
	image.Config.Volumes = image.Config.Volumes[:min(len(image.Config.Volumes), sup.MaxVolumes)]
	// Podman omits the health check of an image in the OCI format, where BuildKit stores it too.
	var stored struct {
		Config struct{ Healthcheck *healthcheck }
	}
	if text, err := os.ReadFile(e.configFile(i.ID)); err == nil {
		_ = json.Unmarshal(text, &stored) // otherwise Podman's answer stands
	}
	image.Config.Healthcheck = cmp.Or(stored.Config.Healthcheck, i.Healthcheck).probe()
	return image, nil
}

// configFile returns the path at which Podman keeps the configuration of an image. It is only a
// shortcut: the file is missing if the image is in an additional store.
func (e *Engine) configFile(id string) string { return e.dataFile(id, sup.DigestPrefix+id) }

// manifestFile is like configFile for one of the image's manifests or indexes.
func (e *Engine) manifestFile(id string, d sup.Digest) string {
	return e.dataFile(id, "manifest-"+string(d))
}

func (e *Engine) dataFile(id, key string) string {
	return filepath.Join(e.storage().records, id, "="+base64.StdEncoding.EncodeToString([]byte(key)))
}

// healthcheck is a HEALTHCHECK instruction.
type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
	Retries                        int
}

// probe returns nil if h is nil or disabled.
func (h *healthcheck) probe() *sup.Liveness {
	const dockerDefault, longest = 30 * time.Second, 24 * time.Hour
	if h == nil || len(h.Test) < 2 {
		return nil
	}
	bounded := func(d time.Duration) sup.Duration {
		return sup.Of(min(max(cmp.Or(d, dockerDefault), 100*time.Millisecond), longest))
	}
	l := &sup.Liveness{Command: h.Test[1:], Interval: bounded(h.Interval), Timeout: bounded(h.Timeout)}
	l.Failures, l.InitialDelay = min(max(cmp.Or(h.Retries, sup.DefaultProbeFailures), 1), 1000),
		max(l.Interval, sup.Of(min(h.StartPeriod, longest)))
	if h.Test[0] == "CMD-SHELL" {
		l.Command = append([]string{"/bin/sh", "-c"}, l.Command...)
	}
	return l
}

// signalName converts the operand of STOPSIGNAL, or returns "".
func signalName(text string) sup.StopSignal {
	const rtMin = 34
	if n, err := strconv.Atoi(text); err == nil && n >= rtMin {
		text = fmt.Sprint("RTMIN+", n-rtMin)
	} else if err == nil {
		text = unix.SignalName(syscall.Signal(n))
	}
	name, _ := sup.ParseSignal(text)
	return name
}
