package rounds

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// moveTime is about as long as the move of a tiny volume takes.
const moveTime = 30 * time.Millisecond

// volume runs a child that counts on a named volume, and repeats the count in a file outside it. The child
// checks that its count is never the older one.
func (s *Stage) volume(ctx context.Context, r *history.Round) error {
	const child = "/v1/supervisors/store/children/counter"
	witness, stale := filepath.Join(s.Dir, "witness"), filepath.Join(s.Dir, "stale-count")
	spec := s.Spec("counter", "-volume", "${VOLUME:count}", "-witness", witness, "-stale-file", stale)
	spec["args"].([]any)[0].(map[string]any)["volumes"] = []string{"count"}
	if err := s.StartSupervisor(ctx, "store", &history.Limit{Max: 1000, Within: time.Minute}, spec); err != nil {
		return err
	}
	post := func(path string, query url.Values) error {
		_, err := s.Client.Do(ctx, http.MethodPost, path, query, nil, nil, "")
		return err
	}
	// counting waits for the count to grow, and returns the volume's node.
	counting := func() (node string, err error) {
		before, _ := os.ReadFile(witness)
		err = cluster.Until(ctx, "the count to grow", func(ctx context.Context) error {
			if now, err := os.ReadFile(witness); len(now) < len(before)+3 {
				return errors.Join(err, fmt.Errorf("it is %d", len(now)))
			}
			var list struct{ Volumes []sup.VolumeInfo }
			_, err := s.Client.Do(ctx, http.MethodGet, "/v1/volumes", nil, nil, &list, "")
			for _, v := range list.Volumes {
				node = string(v.Node)
			}
			return err
		})
		if report, missing := os.ReadFile(stale); missing == nil {
			return "", fmt.Errorf("a child saw an older count: %s", report)
		}
		return node, err
	}
	kill := func(name string, hold time.Duration) error {
		r.Victims = append(r.Victims, name)
		n := s.Cluster.Node(name)
		err := n.Kill()
		_, noLeader := s.Cluster.Leader(ctx, name)
		return errors.Join(err, noLeader, cluster.Pause(ctx, hold), n.Start(), s.Ready(ctx))
	}
	home, err := counting()
	if r.Inject = history.Now(); err == nil {
		err = kill(home, s.Timing.Wait()) // long enough for a failover
	}
	for step := 0; err == nil; step++ {
		if home, err = counting(); err != nil || step == 6 {
			break
		}
		to := s.Cluster.Others(home)[s.Rand.IntN(2)]
		if err = post(child+"/stop", nil); err != nil {
			break
		}
		moved := make(chan error, 1)
		go func() { moved <- post("/v1/volumes/store/count/move", url.Values{"node": {to}}) }()
		err = cluster.Pause(ctx, time.Duration(s.Rand.Int64N(int64(moveTime))))
		switch step {
		case 0:
			err = errors.Join(err, kill(home, 0))
		case 1:
			err = errors.Join(err, kill(to, 0))
		case 2: // one move is undisturbed, and must succeed
			err = errors.Join(err, <-moved)
			close(moved)
		}
		s.Log("   restart: %v", post(child+"/restart", nil))
		s.Log("   move from %s to %s: %v", home, to, <-moved)
	}
	r.Heal = history.Now()
	return err
}
