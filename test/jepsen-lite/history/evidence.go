package history

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"
)

// Write is one write that reached the fenced register.
type Write struct {
	At          Instant `json:"at"` // when it was decided
	Key         Key     `json:"key"`
	Node        string  `json:"node"`
	Incarnation uint64  `json:"incarnation"`
	Accepted    bool    `json:"accepted"`
	Late        bool    `json:"late,omitempty"` // it was delayed in transit
}

// Running is a child as the cluster's own linearizable list shows it.
type Running struct {
	Key
	Status      string `json:"status"`
	Node        string `json:"node"`
	Incarnation uint64 `json:"incarnation"`
}

// Round records one fault, from injection to convergence.
type Round struct {
	Fault        string        `json:"fault"`
	FastFailover string        `json:"fast_failover"`
	Seed         uint64        `json:"seed"`
	Victims      []string      `json:"victims"`       // nodes, in the order they were hit
	Failed       []string      `json:"failed"`        // those whose loss the cluster must have declared, once each
	Pause        bool          `json:"pause"`         // a pause: the register must have refused something
	Calm         bool          `json:"calm"`          // a harmless fault: every child must keep running
	Held         time.Duration `json:"held"`          // how long nothing may start after the repair
	Worked       time.Duration `json:"worked"`        // time until the last victim left, which extends the failover bound
	Takeover     bool          `json:"takeover"`      // a quorum was left: the expected children must have run without the victims
	Affected     []Key         `json:"affected"`      // children that ran on the victims
	Inject       Instant       `json:"inject"`        //
	Taken        Instant       `json:"taken"`         // the expected children ran without the victims; 0 = was not waited for
	Heal         Instant       `json:"heal"`          // the last repair was done
	Converged    Instant       `json:"converged"`     // the expected children ran; 0 = never
	Quiet        Interval      `json:"quiet"`         // the stability check, in which nothing may start
	Wanted       []Key         `json:"wanted"`        // the set that must run in Quiet
	Dump         []Running     `json:"dump"`          // the cluster's child list at the end of Quiet
	Down         []string      `json:"down"`          // nodes that do not serve at the end of Quiet
	FirstEvent   uint64        `json:"first_event"`   // newest event id before the fault
	LastEvent    uint64        `json:"last_event"`    // and at the end of Quiet
	Stalled      time.Duration `json:"stalled"`       // the longest scheduling delay or disk write that the harness observed
	Waited       float64       `json:"waited"`        // the share of the round in which some process was kept waiting for a processor
	Trouble      string        `json:"trouble"`       // why the round aborted, if it did
	TakeoverTime time.Duration `json:"takeover_time"` // Taken - Inject
	RecoveryTime time.Duration `json:"recovery_time"` // Converged - Heal
}

// Limit is the restart intensity of a supervisor whose windows are to be checked.
type Limit struct {
	Max    int           `json:"max"`
	Within time.Duration `json:"within"`
}

// Sync is one moment on both clocks, to compare the cluster's wall times with the children's instants.
type Sync struct {
	Mono Instant   `json:"mono"`
	Wall time.Time `json:"wall"`
}

// History is all the evidence from one cluster.
type History struct {
	Timing     Timing           `json:"timing"`
	Seed       uint64           `json:"seed"`
	Rerun      string           `json:"rerun"`                // the command that reproduces it
	Invariants []string         `json:"invariants,omitempty"` // those that apply to a scenario; empty means all
	Nodes      []string         `json:"nodes"`
	Lives      []Life           `json:"lives"`
	Ops        []Op             `json:"ops"`
	Calls      []Call           `json:"calls,omitempty"`
	Actions    []Action         `json:"actions"`
	Streams    []Stream         `json:"streams"`
	Writes     []Write          `json:"writes"`
	Rounds     []Round          `json:"rounds"`
	Recoveries []Recovery       `json:"recoveries,omitempty"`
	Limits     map[string]Limit `json:"limits,omitempty"`  // by supervisor
	Clocks     []Sync           `json:"clocks"`            // at the beginning and at the end
	Heard      Instant          `json:"heard,omitempty"`   // until when the event streams are complete; 0 = to the end
	Around     []string         `json:"around,omitempty"`  // connections that bypassed the link proxies
	Trouble    []string         `json:"trouble,omitempty"` // panics in logs and the like
	Stalled    time.Duration    `json:"stalled,omitempty"` // like Round.Stalled, but also outside the rounds
}

// File is the file name of a saved history.
const File = "history.json"

// Save writes h to dir.
func (h *History) Save(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	b, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, File), b, 0o644)
}

// Load reads a saved history from its file or directory.
func Load(path string) (*History, error) {
	if st, err := os.Stat(path); err == nil && st.IsDir() {
		path = filepath.Join(path, File)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	h := new(History)
	return h, json.Unmarshal(b, h)
}
