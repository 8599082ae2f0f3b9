package cli_test

import (
	"context"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/test/machine"
)

func TestOneOffCommands(t *testing.T) {
	t.Parallel()
	r, dir, port := startConsoleRig(t), t.TempDir(), strconv.Itoa(machine.Base(1)+1)
	r.expect(0, nil, "run shop --node n2 --count 1 --port "+port+" --ready-after 1ms --stdin-open --env A=1 --env B=2 --env C=${PORT} --dir "+dir, "/bin/cat")
	r.expect(0, nil, "stop shop")
	out, _ := r.expect(3, nil, "run --from shop/main --env B=9", "sh", "-c", `echo $SUPNODE_NODE $A $B $C $PWD; exit 3`)
	if want := "n2 1 9 " + port + " " + dir + "\n"; out != want {
		t.Errorf("got %q, want %q", out, want)
	}
	r.expect(1, nil, "run --from shop/none", "cat")
	r.expect(1, nil, "run --from shop", "/bin/forbidden")

	r.expect(0, nil, "run db --volumes data --dir ${VOLUME:data} --ready-after 1ms --stdin-open", "/bin/cat")
	r.expect(0, nil, "exec db", "sh", "-c", "echo rows > table")
	r.expect(0, nil, "stop db/main")
	if out, _ := r.expect(4, nil, "run --from db/main", "sh", "-c", "cat table; exit 4"); out != "rows\n" {
		t.Errorf("got %q, want the rows in the child's volume", out)
	}

	ctx, interrupt := context.WithCancel(t.Context())
	var shown transcript
	ended := make(chan int)
	go func() {
		ended <- cli.Run(ctx, r.args("run --from shop", "sh", "-c", "echo started; sleep 999"), cli.IO{Out: &shown, Err: io.Discard})
	}()
	shown.await(t, "started")
	interrupt()
	if status := <-ended; status == 0 {
		t.Error("an interrupted command succeeded")
	}

	if out, errs := r.expect(0, strings.NewReader("input"), "run --from db/main", "sh", "-c", "cat; echo oops >&2"); out != "input" || !strings.HasPrefix(errs, "oops\n") {
		t.Errorf("got %q and %q, want the input and oops", out, errs)
	}
	if out, _ := r.expect(0, nil, "sup list -o json"); strings.Contains(out, "run-") || !strings.Contains(out, "shop") {
		t.Errorf("want only shop and db, got %s", out)
	}
}
