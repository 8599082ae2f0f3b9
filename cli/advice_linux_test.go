//go:build integration

package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
)

// begin runs a command in the background. status waits for it to end.
func (r consoleRig) begin(words string, command ...string) (printed *transcript, status func() int) {
	printed = new(transcript)
	ended := make(chan int, 1)
	go func() {
		ended <- new(cli.Program).Run(r.Context(), r.args(words, command...), cli.IO{Out: printed, Err: printed})
	}()
	return printed, func() int {
		await.True(r.T, words+" has ended", func() bool { return len(ended) > 0 })
		return <-ended
	}
}

// applyOnN2 returns the command that applies the manifest shop, whose children prefer n2.
func (r consoleRig) applyOnN2(children string) string {
	file := filepath.Join(r.TempDir(), "shop.yaml")
	manifest := "{name: shop, selector: {node: n2, fallback: spread}, children: [" + children + "]}"
	expect.NoError(r.T, os.WriteFile(file, []byte(manifest), 0o644))
	return "apply --watch 0 " + file
}

func (r consoleRig) awaitFile(path string) {
	await.True(r.T, path+" exists", func() bool { _, err := os.Stat(path); return err == nil })
}

func TestPrintedAdviceEndsTheWait(t *testing.T) {
	t.Parallel()
	const (
		hangs    = `{id: x, command: /bin/sh, args: [-c, "touch HUNG; exec sleep 1000"], `
		job      = `restart: transient, ready: {exit: true}, init_timeout: 1h}`
		good     = `{id: x, command: /bin/cat, ` + job
		fixed    = `{id: x, command: /bin/cat, args: [-u], ` + job
		stubborn = `{id: x, command: /bin/sh, args: [-c, "trap '' TERM; test -e HUNG && trap - TERM; touch HUNG; exec sleep 1000"], shutdown_timeout: 1h}`
		drain    = "nodes drain n2 --wait"
	)
	advice := regexp.MustCompile("`supnode ([^`]*)`")
	// A step is a command, or a child to apply. The second step leaves x hanging, and the third one waits.
	for name, steps := range map[string][3]string{
		"apply":          {good, hangs + job, fixed},
		"cancel":         {good, hangs + job, "sup cancel shop"},
		"drain":          {good, hangs + job, drain},
		"drain of a run": {hangs + `schedule: {cron: "@yearly"}}`, "schedules run shop/x", drain},
		"restart":        {stubborn, "ps", "restart shop/x"},
		"stop":           {stubborn, "ps", "stop shop/x"},
		"stop all":       {stubborn, "ps", "stop shop"},
		"terminate":      {stubborn, "ps", "children terminate shop/x"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, hung := startConsoleRig(t), filepath.Join(t.TempDir(), "hung")
			for i, step := range steps {
				if strings.HasPrefix(step, "{") {
					steps[i] = r.applyOnN2(strings.ReplaceAll(step, "HUNG", hung))
				}
			}
			r.expect(0, nil, steps[0])
			_, earlier := r.begin(steps[1])
			r.awaitFile(hung)
			printed, status := r.begin(steps[2])
			printed.await(t, "to interrupt it")
			r.contains(printed.String(), "shop/x ")
			_, remedy, _ := strings.Cut(printed.String(), "to interrupt it")
			remedy, _, _ = strings.Cut(remedy, "\n") // a later line may repeat it
			for _, command := range advice.FindAllStringSubmatch(remedy, -1) {
				r.expect(0, nil, command[1])
			}
			earlier()
			if got := status(); got != 0 {
				t.Errorf("got status %d: %s", got, printed)
			}
		})
	}
}

func TestApplyLeavesAOneOffCommandRunning(t *testing.T) {
	t.Parallel()
	r, file := startConsoleRig(t), filepath.Join(t.TempDir(), "running")
	const web = `{id: web, command: /bin/cat, stdin_open: true, volumes: [data]`
	script := "cd ${VOLUME:data}; touch " + file + "; while test -e " + file + "; do sleep 0.05; done"
	r.expect(0, nil, r.applyOnN2(web+"}"))
	printed, status := r.begin("run --from shop/web", "/bin/sh", "-c", script)
	r.awaitFile(file)

	_, warnings := r.expect(0, nil, r.applyOnN2(web+", args: [-u]}"))
	r.contains(warnings, "the one-off command shop/run-")
	r.contains(warnings, "shop/web starts on volume shop/data, which the one-off command shop/run-")
	if _, warnings := r.expect(0, nil, r.applyOnN2(web+", args: [-u]}")); strings.Contains(warnings, "starts on volume") {
		t.Errorf("an apply that starts nothing warns: %s", warnings)
	}
	_, refusal := r.expect(1, nil, r.applyOnN2(`{id: web, command: /bin/sh, args: [-c, "`+script+`"], volumes: [data]}`))
	r.contains(refusal, "would run the same program")
	expect.NoError(t, os.Remove(file))
	if got := status(); got != 0 {
		t.Errorf("got status %d: %s", got, printed)
	}
}

func TestStopsWarnOfLeftoverProcesses(t *testing.T) {
	t.Parallel()
	r, file := startConsoleRig(t), filepath.Join(t.TempDir(), "up")
	script := "sleep 1000 & until grep -q sleep /proc/$!/comm; do :; done; touch " + file + "; wait"
	r.expect(0, nil, r.applyOnN2(`{id: db, command: /bin/sh, args: [-c, "`+script+`"], stop_signal_to: main}`))
	for _, command := range []string{"restart shop/db", "nodes drain n2 --wait", "stop shop"} {
		r.awaitFile(file)
		expect.NoError(t, os.Remove(file))
		_, warnings := r.expect(0, nil, command)
		r.contains(warnings, "the stop of shop/db killed leftover processes (sleep)")
	}
}
