package fsm

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/expect"
)

// TestRules plays the scripts in testdata. A script opens with a description, in lines that begin
// with #. A line that begins with > is a command in the language below, and is followed by its trace.
// -update rewrites the traces.
//
//	nodes N…                          register nodes that have exec
//	servers N…                        register servers that have exec and go
//	register N [BEHAVIOR…] [id=ID] [tags=zone/a,disk/ssd] [voter=y] [crash=…]    register one
//
// selectors NAME=N NAME=!WORDS      set the results of the leader's custom selectors; others are unregistered
// down N [crash=SUP/ID|behavior/B|memory|unknown]   NodeDown, with the cause of the crash · leave N [paced=y] · left N [why=W]   Leave, Left of its session; "session=G.S" names another one
// drain N · undrain N · forget N [revoke=yes] · rebalance [max=N]   operator requests · move SUP/ID of its incarnation
//
//	start SUP CHILD… [max=3/5s] [exceeded=wait] [selector=S] [home=N] [once]
//	      strategy=simple_one_for_one template=CHILD [targs=1,2] [max_children=N] [spread=TAG] [stop=together]
//
// apply SUP CHILD… [as start]       apply this manifest · changes …   dry run of apply
//
//	spawn SUP ARG…                    start_child of simple_one_for_one
//	      strategy=S auto=any_significant
//	add SUP CHILD                     start_child; CHILD is [*]ID[:RESTART][@NODE|@SELECTOR|@custom/NAME][!BEHAVIOR][~INITIAL/MAX/RESET][#ARG]
//	                                  [^MAX_PER_NODE][?TAG/VALUE][&NAME…], significant with *; a supervisor is [*]ID[:RESTART]{[FLAG,…];CHILD,…} with a strategy,
//	                                  an intensity like 1/5s, a selector, template, and any_significant or all_significant as flags
//	terminate SUP/ID · restart SUP/ID · stop SUP [REASON] · halt SUP/ID    halt is stop_child; with now=y all of them kill at once
//	running SUP/ID · moved SUP/ID REASON · ended SUP/ID REASON [DETAIL] [said=WORD] · initfailed SUP/ID DETAIL · unfit SUP/ID DETAIL   reports; "inc=G.E" names another incarnation
//
// keep SUP/ID [STATE] seq=N         a checkpoint of its incarnation, or by=hand; without STATE it is deleted
// name SUP/ID NAME · unname NAME    register or unregister a global name · names   list them
//
//	release N · abandon SUP/ID        with CHILD+keep or CHILD+REPLACE_AFTER; register resumes=y, down proven=y, ended unleased=y
//
// settle                            nodes start and stop children until no work remains
// finish                            settle, and the leader retries the unplaced slots
// advance D                         advance cluster time
// most N                            limit each entry to N children, 0 = no limit · carryon   continue the batch
// stage N CHILD… key=K              stage a manifest's children at offset N · start and apply with staged=N use them
// leaderless · leader               entries carry no placements · they do, and waiting slots are placed now
//
//	reboot                            the state is replaced by its snapshot
//	bump · released · ttl H TTL · retired TTL · set [lease_ttl=D] [heartbeat_interval=D] [fast_failover=W] [event_history=BYTES]
//	listed N/ID…                      Raft's configuration: the servers with their data_dirs
//
// version N (start a new cluster) · register NODE voter reads=N · upgrade N
// deliver SUP/ID NODE CLAIM         NODE claims a delivery · delivered K CLAIM reply=JSON, problem=CODE or unsent=y   its outcome
// key K COMMAND                     use this idempotency key; "hash=X" changes the request hash
//
//	show · members · settings · events   what readers see
//
// gone SUP                          list its removed children
// command ; command                 in one entry
func TestRules(t *testing.T) { expect.Scripts(t, "testdata/*.txt", play) }

func play(t *testing.T, text string) string {
	if !strings.HasPrefix(text, "# ") {
		t.Fatal("the script does not open with a description")
	}
	p := &player{world: newWorld(t)}
	p.keeps, p.eager = true, true
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		switch {
		case strings.HasPrefix(line, "#"):
			if p.out.Len() > 0 && !strings.HasSuffix(p.out.String(), "\n\n") && !p.story {
				p.out.WriteString("\n")
			}
			p.story = true
			p.out.WriteString(line + "\n")
		case strings.HasPrefix(line, "> "):
			if p.story {
				p.out.WriteString("\n")
			}
			p.story = false
			p.out.WriteString(line + "\n")
			p.do(strings.TrimPrefix(line, "> "))
		}
	}
	return p.out.String()
}

type player struct {
	*world
	out   strings.Builder
	story bool
}

func (p *player) printf(format string, args ...any) { fmt.Fprintf(&p.out, format+"\n", args...) }

func (p *player) do(line string) {
	p.t.Helper()
	words := strings.Fields(line)
	switch words[0] {
	case "nodes":
		for _, n := range words[1:] {
			p.trace(p.register(sup.NodeName(n)))
		}
	case "servers":
		for _, n := range words[1:] {
			p.trace(p.apply(p.command([]string{"register", n, "exec", "go", "voter=y"})))
		}
	case "settle", "finish":
		for {
			if r := p.next(); r != nil {
				p.trace(p.apply(Command{Report: r}))
			} else if words[0] == "finish" && p.overlooked() {
				p.trace(p.apply(Command{Tick: &Tick{}}))
			} else {
				break
			}
		}
	case "advance":
		d, err := time.ParseDuration(words[1])
		if err != nil {
			p.t.Fatal(err)
		}
		p.trace(p.commit(p.entryAfter(int64(d), Command{Tick: &Tick{}})))
	case "settings":
		is := p.s.Settings()
		p.printf("  lease %s, wait as for %s, renewed every %s; fast_failover %s; %s of events", sup.Duration(is.LeaseTTL), sup.Duration(p.s.WaitLease().TTL), sup.Duration(is.HeartbeatInterval), is.FastFailover, sup.Size(is.EventHistory))
	case "version":
		version, err := strconv.Atoi(words[1])
		if err != nil {
			p.t.Fatal(err)
		}
		p.world = newWorldOf(p.t, version)
		p.eager = true
	case "selectors":
		_, p.custom = options(words[1:])
		for name, answer := range p.custom {
			p.custom[name] = strings.ReplaceAll(answer, "_", " ")
		}
		p.trace(p.apply(Command{Tick: &Tick{}}))
	case "most":
		p.most, _ = strconv.Atoi(words[1])
	case "leaderless":
		p.placing = false
	case "leader":
		p.placing = true
		p.trace(p.apply(Command{Tick: &Tick{}}))
	case "reboot":
		p.reboot()
	case "show":
		p.show()
	case "changes":
		words, opts := options(words)
		next := p.manifest(words, opts)
		changes, problem := p.s.Changes(&next)
		if problem != nil {
			p.printf("  %s", problem)
		}
		p.printf("  %s", formatChanges(changes))
		if problem == nil {
			for _, text := range p.s.Apart(next.Name, changes) {
				p.printf("  %s", text)
			}
		}
	case "members":
		p.members()
	case "names":
		list, _ := p.s.Names("", 1000)
		for _, n := range list {
			p.printf("  %s is %s", n.Name, n.Key)
		}
	case "gone":
		p.ended(sup.Name(words[1]))
	case "events":
		events, _, _ := p.s.Events(0, 1000)
		for _, e := range events {
			p.event(e)
		}
	default:
		var commands []Command
		for order := range strings.SplitSeq(line, " ; ") {
			commands = append(commands, p.command(strings.Fields(order)))
		}
		p.trace(p.apply(commands...))
	}
}

// options takes NAME=VALUE and bare flags off the words.
func options(words []string) (rest []string, opts map[string]string) {
	opts = map[string]string{}
	for _, w := range words {
		if k, v, ok := strings.Cut(w, "="); ok && !strings.Contains(k, "{") {
			opts[k] = v
		} else {
			rest = append(rest, w)
		}
	}
	return rest, opts
}

func (p *player) command(words []string) Command {
	p.t.Helper()
	words, opts := options(words)
	request := func(c Command) Command {
		c.Request = &Request{Key: opts["key"], Hash: []byte("h" + opts["hash"]), Own: opts["own"] != "", By: opts["by"]}
		if c.Request.Key == "" {
			p.keys++
			c.Request.Key = "k" + strconv.Itoa(p.keys)
		}
		return c
	}
	if words[0] == "key" {
		opts["key"], words = words[1], words[2:]
	}
	now := opts["now"] != ""
	at := func() sup.Key {
		k, _ := sup.Name(words[1]).Parent()
		return k
	}
	switch words[0] {
	case "register":
		r := p.registration(sup.NodeName(words[1]), words[2:]...)
		if id := opts["id"]; id != "" {
			r.ID = id
		}
		r.Voter = opts["voter"] != ""
		if reads := opts["reads"]; reads != "" {
			level, err := strconv.ParseUint(reads, 10, 64)
			if err != nil {
				p.t.Fatal(err)
			}
			r.Level = level
		}
		for tag := range strings.SplitSeq(opts["tags"], ",") {
			if k, v, ok := strings.Cut(tag, "/"); ok {
				r.Tags = append(r.Tags, Tag{Key: k, Value: v})
			}
		}
		if opts["session"] != "" {
			r.Replaces = p.session("", opts)
		}
		r.Voter, r.Crash = opts["voter"] != "", p.crash(opts)
		r.Resumes = opts["resumes"] != ""
		return Command{Register: r}
	case "release":
		return request(Command{ReleaseNode: &ReleaseNode{Node: sup.NodeName(words[1])}})
	case "abandon":
		return Command{Abandon: &Abandon{Key: at(), Inc: p.inc(at(), opts)}}
	case "listed":
		var list []Server
		for _, w := range words[1:] {
			name, id, _ := strings.Cut(w, "/")
			list = append(list, Server{Node: sup.NodeName(name), ID: id})
		}
		return Command{Servers: &Servers{List: list}}
	case "upgrade":
		version, err := strconv.Atoi(words[1])
		if err != nil {
			p.t.Fatal(err)
		}
		up := &Upgrade{Version: version}
		for _, w := range words[2:] { // emptied servers
			up.Emptied = append(up.Emptied, sup.NodeName(w))
		}
		return request(Command{Upgrade: up})
	case "down":
		n := sup.NodeName(words[1])
		return Command{NodeDown: &NodeDown{Node: n, Session: p.session(n, opts), Why: "lease expired", Crash: p.crash(opts), Proven: opts["proven"] != ""}}
	case "leave":
		n := sup.NodeName(words[1])
		return Command{Leave: &Leave{Node: n, Session: p.session(n, opts), Paced: opts["paced"] != ""}}
	case "left":
		n := sup.NodeName(words[1])
		return Command{Left: &Left{Node: n, Session: p.session(n, opts), Why: opts["why"]}}
	case "start":
		c := &StartSupervisor{Spec: p.manifest(words, opts), Home: sup.NodeName(opts["home"]), Once: opts["once"] != "", KeepData: opts["keep_data"] != ""}
		c.Staged, _ = strconv.Atoi(opts["staged"])
		return request(Command{StartSupervisor: c})
	case "apply":
		c := &ApplyManifest{Spec: p.manifest(words, opts), Home: sup.NodeName(opts["home"])}
		c.Staged, _ = strconv.Atoi(opts["staged"])
		return request(Command{ApplyManifest: c})
	case "carryon":
		return Command{CarryOn: &CarryOn{}}
	case "stage":
		c := &Stage{}
		c.After, _ = strconv.Atoi(words[1])
		for _, w := range words[2:] {
			id, deeper := strings.CutPrefix(w, "_") // of the supervisor before it
			c.Children = append(c.Children, childOf(id).WithDefaults())
			c.Levels = append(c.Levels, 0)
			if deeper {
				c.Levels[len(c.Levels)-1] = 1
			}
		}
		return request(Command{Stage: c})
	case "add":
		cs := childOf(words[2]).WithDefaults()
		return request(Command{StartChild: &StartChild{Supervisor: sup.Name(words[1]), Spec: &cs}})
	case "spawn":
		return request(Command{StartChild: &StartChild{Supervisor: sup.Name(words[1]), Args: args(strings.Join(words[2:], ","))}})
	case "terminate":
		return request(Command{TerminateChild: &TerminateChild{Key: at(), Now: now}})
	case "restart":
		return request(Command{RestartChild: &RestartChild{Key: at(), Now: now}})
	case "name":
		return request(Command{SetName: &SetName{Name: words[2], Key: at()}})
	case "unname":
		return request(Command{SetName: &SetName{Name: words[1]}})
	case "halt":
		return request(Command{StopChild: &StopChild{Key: at(), Now: now}})
	case "stop":
		return request(Command{StopSupervisor: &StopSupervisor{Name: sup.Name(words[1]), Reason: strings.Join(words[2:], " "), Now: now, KeepData: opts["keep_data"] != ""}})
	case "running":
		return Command{Report: &Report{Key: at(), Inc: p.inc(at(), opts), Kind: ReportRunning}}
	case "ended":
		return Command{Report: &Report{Key: at(), Inc: p.inc(at(), opts), Kind: ReportEnded, Reason: sup.ExitReason(words[2]), Detail: strings.Join(words[3:], " "), Output: opts["said"], Unleased: opts["unleased"] != ""}}
	case "moved":
		return Command{Report: &Report{Key: at(), Inc: p.inc(at(), opts), Kind: ReportMoved, Reason: sup.ExitReason(words[2])}}
	case "initfailed", "unfit":
		return Command{Report: &Report{Key: at(), Inc: p.inc(at(), opts), Kind: ReportInitFailed, Detail: strings.Join(words[2:], " "), Unfit: words[0] == "unfit"}}
	case "hangs":
		return Command{Report: &Report{Key: at(), Inc: p.inc(at(), opts), Kind: ReportHanging}}
	case "keep":
		seq, _ := strconv.ParseUint(opts["seq"], 10, 64)
		c := &Checkpoint{Key: at(), Inc: p.inc(at(), opts), Seq: seq}
		if opts["by"] == "hand" {
			c.Inc = sup.Incarnation{}
		}
		if c.Forget = len(words) < 3; !c.Forget {
			c.State = []byte(words[2])
		}
		return Command{Checkpoint: c}
	case "move":
		return Command{Move: &Move{Key: at(), Inc: p.inc(at(), opts)}}
	case "drain", "undrain":
		return request(Command{Drain: &Drain{Node: sup.NodeName(words[1]), Undo: words[0] == "undrain"}})
	case "forget":
		return request(Command{ForgetNode: &ForgetNode{Node: sup.NodeName(words[1]), Revoke: opts["revoke"] != ""}})
	case "rebalance":
		limit := MaxMoves
		if m := opts["max"]; m != "" {
			limit, _ = strconv.Atoi(m)
		}
		return request(Command{Rebalance: &Rebalance{Max: limit, Moves: p.s.PlanRebalance(limit)}})
	case "deliver":
		claim, _ := strconv.ParseUint(words[3], 10, 64)
		return request(Command{Deliver: &Deliver{Key: at(), Node: sup.NodeName(words[2]), Claim: claim}})
	case "delivered":
		d := &Delivered{Request: words[1]}
		d.Claim, _ = strconv.ParseUint(words[2], 10, 64)
		if opts["unsent"] == "" {
			o := Outcome{Reply: []byte(opts["reply"])}
			if code := opts["problem"]; code != "" {
				o = Outcome{Problem: &sup.Problem{Code: sup.Code(code), Detail: "no \xff"}}
			}
			o = o.Kept()
			d.Outcome = &o
		}
		return Command{Delivered: d}
	case "bump":
		return Command{Bump: &Bump{Gen: p.s.gen + 1}}
	case "released":
		return Command{Released: &Released{Gen: p.s.gen}}
	case "establish":
		return Command{Establish: &Establish{Term: p.s.term + 1, Leader: sup.NodeName(words[1])}}
	case "set":
		c := &Set{FastFailover: opts["fast_failover"]}
		for name, into := range map[string]*int64{"lease_ttl": &c.LeaseTTL, "heartbeat_interval": &c.HeartbeatInterval} {
			d, _ := time.ParseDuration(opts[name])
			*into = int64(d)
		}
		c.EventHistory, _ = strconv.ParseInt(opts["event_history"], 10, 64)
		return request(Command{Set: c})
	case "ttl":
		h, err := time.ParseDuration(words[1])
		ttl, err2 := time.ParseDuration(words[2])
		if err != nil || err2 != nil {
			p.t.Fatalf("parsing the durations of %q: %v, %v", words, err, err2)
		}
		return Command{SetTTL: &SetTTL{HeartbeatInterval: int64(h), LeaseTTL: int64(ttl)}}
	case "retired":
		ttl, err := time.ParseDuration(words[1])
		if err != nil {
			p.t.Fatal(err)
		}
		return Command{TTLRetired: &TTLRetired{LeaseTTL: int64(ttl)}}
	}
	p.t.Fatalf("unknown command %q", words)
	return Command{}
}

// crash parses the cause of a node's crash. inc=G.E overrides the child's incarnation.
func (p *player) crash(opts map[string]string) *sup.Crash {
	switch what, behavior, _ := strings.Cut(opts["crash"], "behavior/"); {
	case opts["crash"] == "":
		return nil
	case behavior != "":
		return &sup.Crash{Why: "panic: no", Behavior: behavior}
	case what == "unknown":
		return &sup.Crash{Why: "panic: no"}
	case what == "memory":
		return &sup.Crash{Why: "out of memory", Memory: true}
	default:
		k, _ := sup.Name(what).Parent()
		return &sup.Crash{Why: "panic: no", Child: k, Incarnation: p.inc(k, opts)}
	}
}

// manifest parses the arguments of start and apply.
func (p *player) manifest(words []string, opts map[string]string) sup.Spec {
	p.t.Helper()
	sp := sup.Spec{Name: sup.Name(words[1]), Intensity: new(sup.DefaultIntensity)} // the scripts follow OTP
	if m, d, ok := strings.Cut(opts["max"], "/"); ok {
		n, err := strconv.Atoi(m)
		within, err2 := time.ParseDuration(d)
		if err != nil || err2 != nil {
			p.t.Fatalf("parsing max=%s: %v, %v", opts["max"], err, err2)
		}
		sp.Intensity = &sup.Intensity{MaxRestarts: n, Within: sup.Of(within), Exceeded: sup.Exceeded(opts["exceeded"])}
	}
	if s := opts["selector"]; s != "" {
		sp.Selector = selectorOf(s)
	}
	sp.Spread, sp.StopOrder = opts["spread"], sup.StopOrder(opts["stop"])
	sp.AutoShutdown = sup.AutoShutdown(opts["auto"])
	sp.Strategy = sup.Strategy(opts["strategy"])
	if template, ok := opts["template"]; ok {
		cs := childOf(template)
		for _, a := range args(opts["targs"]) {
			cs.Args = append(cs.Args, a)
		}
		sp.ChildTemplate = &cs
	}
	sp.MaxChildren, _ = strconv.Atoi(opts["max_children"])
	for _, w := range words[2:] {
		sp.Children = append(sp.Children, childOf(w))
	}
	return sp.WithDefaults()
}

// args reads A,B,…
func args(text string) (values [][]byte) {
	for a := range strings.SplitSeq(text, ",") {
		if a != "" {
			values = append(values, []byte(a))
		}
	}
	return values
}

// selectorOf reads a kind, or custom/NAME.
func selectorOf(text string) *sup.Selector {
	if name, ok := strings.CutPrefix(text, "custom/"); ok {
		return sup.Custom(name)
	}
	return &sup.Selector{Kind: sup.SelectorKind(text)}
}

// childOf reads [*]ID[:RESTART][@NODE|@SELECTOR][!BEHAVIOR][~INITIAL/MAX/RESET][#ARG][^MAX_PER_NODE][?TAG/VALUE]; a backoff
// is without jitter, its factor 2.
func childOf(w string) sup.ChildSpec {
	w, significant := strings.CutPrefix(w, "*")
	if head, tree, ok := strings.Cut(w, "{"); ok {
		id, restart, _ := strings.Cut(head, ":")
		s := treeOf(strings.TrimSuffix(tree, "}"))
		return sup.ChildSpec{ID: sup.ChildID(id), Restart: sup.Restart(restart), Significant: significant, Supervisor: &s}
	}
	w, replaceAfter, keep := strings.Cut(w, "+")
	w, names, _ := strings.Cut(w, "&")
	w, require, _ := strings.Cut(w, "?")
	w, most, _ := strings.Cut(w, "^")
	w, arg, _ := strings.Cut(w, "#")
	w, backoff, _ := strings.Cut(w, "~")
	w, behavior, _ := strings.Cut(w, "!")
	w, where, _ := strings.Cut(w, "@")
	id, restart, _ := strings.Cut(w, ":")
	c := sup.ChildSpec{ID: sup.ChildID(id), Behavior: behavior, Restart: sup.Restart(restart), Significant: significant}
	if behavior == "" {
		c.Behavior = "exec"
	}
	if keep {
		c.OnDisconnect = sup.DisconnectKeep
	}
	if d, err := time.ParseDuration(replaceAfter); err == nil {
		c.ReplaceAfter = new(sup.Of(d))
	}
	if names != "" {
		c.Names = strings.Split(names, "&")
	}
	if arg != "" {
		c.Args = []json.RawMessage{json.RawMessage(arg)}
	}
	c.MaxPerNode, _ = strconv.Atoi(most)
	if tag, value, ok := strings.Cut(require, "/"); ok {
		c.Require = map[string]string{tag: value}
	}
	if backoff != "" {
		c.Backoff = &sup.Backoff{}
		durations := []*sup.Duration{&c.Backoff.Initial, &c.Backoff.Max, &c.Backoff.ResetAfter}
		for i, d := range strings.Split(backoff, "/") {
			if err := durations[i].UnmarshalText([]byte(d)); err != nil {
				panic(err)
			}
		}
	}
	node, fallback, _ := strings.Cut(where, "|")
	switch {
	case where == "":
	case strings.HasPrefix(where, "n"):
		c.Selector = &sup.Selector{Kind: sup.SelectNode, Node: sup.NodeName(node), Fallback: sup.SelectorKind(fallback)}
	default:
		c.Selector = selectorOf(where)
	}
	return c
}

// treeOf reads [FLAG,…];CHILD,….
func treeOf(w string) (s sup.Spec) {
	flags, children, _ := strings.Cut(w, ";")
	for f := range strings.SplitSeq(flags, ",") {
		switch m, d, intensity := strings.Cut(f, "/"); {
		case f == "":
		case sup.Strategy(f).Valid():
			s.Strategy = sup.Strategy(f)
		case f == "template":
			s.Strategy, s.ChildTemplate = sup.SimpleOneForOne, new(childOf(""))
		case sup.AutoShutdown(f).Valid():
			s.AutoShutdown = sup.AutoShutdown(f)
		case intensity:
			n, err := strconv.Atoi(m)
			within, err2 := time.ParseDuration(d)
			if err != nil || err2 != nil {
				panic(f)
			}
			s.Intensity = &sup.Intensity{MaxRestarts: n, Within: sup.Of(within)}
		case selectorOf(f) != nil:
			s.Selector = selectorOf(f)
		default:
			panic(f)
		}
	}
	depth, from := 0, 0
	for i, r := range children + "," {
		switch {
		case r == '{':
			depth++
		case r == '}':
			depth--
		case r == ',' && depth == 0:
			if i > from {
				s.Children = append(s.Children, childOf(children[from:i]))
			}
			from = i + 1
		}
	}
	return s
}

func pair(text string) (a, b uint64) {
	_, _ = fmt.Sscanf(text, "%d.%d", &a, &b)
	return a, b
}

func (p *player) session(n sup.NodeName, opts map[string]string) sup.Session {
	if s := opts["session"]; s != "" {
		g, q := pair(s)
		return sup.Session{Gen: g, Seq: q}
	}
	if known := p.s.Node(n); known != nil {
		return known.Session
	}
	return sup.Session{}
}

func (p *player) inc(k sup.Key, opts map[string]string) sup.Incarnation {
	if s := opts["inc"]; s != "" {
		g, e := pair(s)
		return sup.Incarnation{Gen: g, Index: e}
	}
	if c := p.s.Child(k); c != nil {
		return c.Inc
	}
	return sup.Incarnation{}
}
