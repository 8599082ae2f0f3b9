package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli"
	"github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/fill"
	"github.com/supnode/supnode/test/mockapi"
)

// releases has the addresses of servers that play this release and later ones.
type releases struct{ current, fields, kinds, errors string }

// openAPI returns the document that a node serves.
func openAPI(t *testing.T) []byte {
	api, err := admin.New(supnodetest.Start(t, 1).Node("n1"), admin.Options{})
	expect.NoError(t, err)
	answer := httptest.NewRecorder()
	api.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/openapi.json", nil))
	return answer.Body.Bytes()
}

func TestFutureServer(t *testing.T) {
	t.Parallel()
	var doc mockapi.Document
	expect.NoError(t, json.Unmarshal(openAPI(t), &doc))
	r := releases{
		current: doc.Serve(t, mockapi.Additions{}),
		fields:  doc.Serve(t, mockapi.Additions{Fields: true}),
		kinds:   doc.Serve(t, mockapi.Additions{Fields: true, Kinds: true}),
		errors:  doc.Serve(t, mockapi.Additions{Fields: true, Errors: true}),
	}
	t.Run("CLI", r.testCLI)
	t.Run("client", r.testClient)
}

func runAgainst(t *testing.T, addr, line string) (status int, output string) {
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	var out strings.Builder
	status = new(cli.Program).Run(ctx, strings.Fields("--addr "+addr+" "+line), cli.IO{Out: &out, Err: &out})
	return status, out.String()
}

func (r releases) testCLI(t *testing.T) {
	numbers := regexp.MustCompile(`[\d ]+`) // ages and ports differ, and with them the widths of columns
	for _, line := range mockapi.Commands {
		_, want := runAgainst(t, r.current, line)
		status, got := runAgainst(t, r.fields, line)
		matches := numbers.ReplaceAllString(got, "") == numbers.ReplaceAllString(want, "")
		if line == "sup export x" {
			matches = strings.Contains(got, mockapi.Later)
		}
		if status != 0 || !matches {
			t.Errorf("%s with new fields: status %d:\n%s\nwithout them:\n%s", line, status, got, want)
		}
		if status, got := runAgainst(t, r.kinds, line); status != 0 {
			t.Errorf("%s with new kinds: status %d: %s", line, status, got)
		}
		if status, got := runAgainst(t, r.errors, line+" -o json"); status != 1 || !strings.Contains(got, mockapi.Later) {
			t.Errorf("%s with a new error: status %d: %s", line, status, got)
		}
	}
}

func (r releases) testClient(t *testing.T) {
	// These send no request, need a file, or wait for a change. Other methods read the same answers.
	omitted := strings.Fields("Close HTTP Ref Bind Upload OnLifecycleEvent Follow FollowJSON WaitReady Drain RestartNode ExportVolume ImportVolume")
	for m := range reflect.TypeFor[*client.Client]().Methods() {
		if slices.Contains(omitted, m.Name) {
			continue
		}
		want, err := callMethod(t, r.current, m)
		if err != nil {
			t.Errorf("%s: %v", m.Name, err)
		}
		for _, addr := range []string{r.fields, r.kinds} {
			got, err := callMethod(t, addr, m)
			if m.Name == "Export" {
				if !strings.Contains(fmt.Sprint(err), "newer client") {
					t.Errorf("Export has dropped settings: %v", err)
				}
			} else if err != nil || addr == r.fields && got != want {
				t.Errorf("%s: got %s, %v\nwant %s", m.Name, got, err, want)
			}
		}
		_, err = callMethod(t, r.errors, m)
		if p, ok := errors.AsType[*supervisor.Problem](err); !ok || p.Code != mockapi.Later {
			t.Errorf("%s with a new error: %v", m.Name, err)
		}
	}
	c, err := client.New(client.Config{Addrs: []string{r.kinds}})
	expect.NoError(t, err)
	defer c.Close()
	err = c.Follow(t.Context(), 0, func(e supervisor.Event) error { return errors.New(string(e.Type)) })
	if err.Error() != mockapi.Later {
		t.Errorf("Follow: %v", err)
	}
}

// callMethod calls a method of a client with made-up arguments, and returns its first result as JSON.
func callMethod(t *testing.T, addr string, m reflect.Method) (string, error) {
	c, err := client.New(client.Config{Addrs: []string{addr}, RetryFor: -1})
	expect.NoError(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	args := []reflect.Value{reflect.ValueOf(c), reflect.ValueOf(ctx)}
	for _, typ := range slices.Collect(m.Type.Ins())[len(args):] {
		arg := reflect.New(typ)
		switch p := arg.Interface().(type) {
		case *supervisor.Ref:
			*p = c.Ref("x", "x")
		case *supervisor.ChildSpec:
			p.ID, p.Behavior = "x", "x"
		case *supervisor.ScheduleAction:
			*p = "run"
		default:
			fill.All(p, "1")
		}
		args = append(args, arg.Elem())
	}
	results := m.Func.Call(args)
	text, err := json.Marshal(results[0].Interface())
	expect.NoError(t, err)
	err, _ = results[len(results)-1].Interface().(error)
	return strings.ReplaceAll(string(text), `"`+mockapi.Later+`":{"x":1},`, ""), err // raw fields keep what is new
}
