//go:build integration

package fsm

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// directedScripts reach behavior of earlier cluster versions that no generated log does.
const directedScripts = "testdata/release/directed.txt"

// playDirectedLogs returns the log of each paragraph of directedScripts.
func playDirectedLogs(t *testing.T) (logs []*recording) {
	text, err := os.ReadFile(directedScripts)
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		title, script, ok := strings.Cut(paragraph, "\nversion ")
		if !ok {
			t.Fatalf("%s: a script must begin with a comment and its version:\n%s", directedScripts, paragraph)
		}
		p := newPlayer(t, 1)
		for order := range strings.SplitSeq("version "+strings.ReplaceAll(script, "\n", "|"), "|") {
			p.doDirected(t, strings.TrimSpace(order))
		}
		logs = append(logs, &recording{Name: fmt.Sprintf("the script %q", title), Entries: p.log, Stride: 1})
	}
	return logs
}

// doDirected adds these commands to those of run:
//
//	deploy CHILDREN · project CHILDREN   apply app with these children in JSON, plainly or as a Compose project
//	manifest JSON · child JSON           apply any manifest · add a child to app
//	cancel · rollback REVISION           requests to app
//	bundle DIGEST · fill SUP             list a bundle · create keys with and without state
//	activate SUP/ID · send SUP/ID        create a key · let app/a send it a durable message
//	daemonize SUP/ID                     it exits and leaves a background process
//	elect DELAY                          a new leader's first entry follows after a delay
//	each COUNT COMMAND                   repeat a command in one entry, with $N counting
//	invalid COMMAND                      the command leads to a state that Check rejects
func (p *player) doDirected(t *testing.T, order string) {
	verb, rest, _ := strings.Cut(order, " ")
	k, _ := sup.Name(rest).Parent()
	switch verb {
	case "deploy":
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, rest, "")}})
	case "project":
		p.applyProject(t, rest, "")
	case "manifest":
		m, invalid := parseJSON[sup.Spec](t, rest).Prepared()
		if invalid != nil {
			t.Fatalf("the manifest %s is invalid: %v", rest, invalid)
		}
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: m}})
	case "child":
		p.ask(Command{StartChild: &StartChild{Supervisor: appName, Spec: &deployment(t, rest, "").Children[0]}})
	case "cancel":
		p.ask(Command{CancelRollout: &CancelRollout{Supervisor: appName}})
	case "rollback":
		p.ask(Command{Rollback: &Rollback{Name: appName, Revision: parseJSON[uint64](t, rest)}})
	case "bundle":
		p.apply(Command{ListBundle: &ListBundle{Digest: sup.Digest(rest), Size: 1, Entries: 1}})
	case "fill":
		p.fill(sup.Name(rest))
	case "activate":
		p.ask(Command{Activate: &Activate{Key: k, Create: true}})
	case "send":
		p.write("a", &Checkpoint{Sends: []Send{{Name: "message", To: k}}})
	case "daemonize":
		p.report(k, ReportEnded, sup.ExitNormal, sup.HintDaemonized)
	case "elect":
		delay := orPanic(time.ParseDuration(rest))
		p.commit(p.entryAfter(int64(delay), Command{Establish: &Establish{Term: p.s.term + 1, Leader: "n1"}}))
	case "each":
		count, command, _ := strings.Cut(rest, " ")
		var commands []Command
		for n := range parseJSON[int](t, count) {
			commands = append(commands, p.command(strings.Fields(strings.ReplaceAll(command, "$N", strconv.Itoa(n)))))
		}
		p.apply(commands...)
	case "invalid":
		g := new(scenario)
		p.t = g
		if g.try(func() { p.doDirected(t, rest) }) == "" {
			t.Fatalf("the state is now valid after %q", rest)
		}
		p.t = t
	default:
		p.run(order)
	}
}
