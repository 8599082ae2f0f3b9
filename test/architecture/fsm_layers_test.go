package architecture

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// fsmLayers lists the prefixes of the files of package fsm, from the bottom up. See fsm/doc.go.
var fsmLayers = [][]string{
	{"doc", "log_", "record_", "settings", "limits"},
	{"state", "compat_text"},
	{"edit"},
	{"retention_"},
	{"otp_"},
	{"rollout", "schedule_", "session_", "cluster", "compat_migrate", "compat_rolling_update"},
	{"apply"},
	{"view_", "check", "snapshot", "raft"},
}

// hooks are the functions that a lower layer may call.
var hooks = map[string]string{
	"txn.startSub":          "a nested supervisor starts instead of being placed",
	"txn.stopSub":           "a nested supervisor stops with its slot",
	"txn.handleApplyExit":   "an exit action of an apply",
	"txn.startReplacement":  "an exit action of an apply",
	"txn.endAttempt":        "the exit action of a scheduled child",
	"txn.failRolloutOnExit": "a crash may fail a rollout",
	"txn.failRollout":       "a child that cannot start fails a rollout",
	"txn.correctStart":      "an overdue start gives way to a queued correction",
	"txn.revertChild":       "a replacement that cannot start is reverted",
	"txn.finishRollout":     "a stop or a pending group ends a rollout",
	"txn.abortApply":        "a stop ends an apply",
	"txn.returnParked":      "a stop undoes the removals of an apply",
	"txn.leaveRollout":      "a terminated child is not replaced",
	"txn.preventRestore":    "a terminated child is not restored",
	"txn.advanceAll":        "supervisors react between the steps of one command",
	"txn.runQueued":         "a queued request may be of any kind",
}

// platformCalls are the functions of the platform_ files that the rules of supervision may call.
var platformCalls = []string{
	"Child.awaitsFirstStart", "supervisor.isService", "supervisor.withRestarts",
	"supervisor.withRetries", "txn.keepService", "txn.reportFailedService",
	"PendingSecret", "SecretNotFound", "State.Secret", "State.checkSecrets",
	"State.VolumesOn", "State.isStateful", "State.volumeHome",
	"State.checkBundles", "txn.touchBundles",
	"State.declared", "State.mayPublish",
}

const platformPrefix = "platform_"

// callsPlatform reports whether a rule of supervision calls a function of a platform_ file. Apply and
// the layer above it dispatch to all features.
func callsPlatform(from, to string, obj types.Object) bool {
	_, isFunc := obj.(*types.Func)
	isRule := !strings.HasPrefix(from, platformPrefix) && fsmLayer(from) < fsmLayer("apply")
	return isFunc && isRule && strings.HasPrefix(to, platformPrefix)
}

// fsmLayer returns the layer of a file. That of platform_FEATURE_LAYER.go is the end of its name.
func fsmLayer(file string) int {
	if strings.HasPrefix(file, platformPrefix) {
		file = strings.TrimSuffix(file[strings.LastIndex(file, "_")+1:], ".go") + "_"
	}
	return slices.IndexFunc(fsmLayers, func(prefixes []string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(file, p) })
	})
}

func TestFSMFilesFormLayers(t *testing.T) {
	p := sharedFSM(t)
	unused, wrong := maps.Clone(hooks), map[string]bool{}
	for id, obj := range p.info.Uses {
		if obj.Pkg() != p.fsm {
			continue
		}
		from, to, name := p.file(id.Pos()), p.file(obj.Pos()), obj.Name()
		if f, ok := obj.(*types.Func); ok {
			name = shortName(f)
		}
		switch {
		case fsmLayer(from) < 0:
			wrong[from+" has no layer; give it one of the prefixes in fsm/doc.go"] = true
		case callsPlatform(from, to, obj) && !slices.Contains(platformCalls, name):
			wrong[from+" calls "+name+" of "+to+"; supervision must not depend on the platform"] = true
		case fsmLayer(from) >= fsmLayer(to):
		case hooks[name] != "":
			delete(unused, name)
		default:
			wrong[from+" uses "+name+" of "+to+", which is in a higher layer"] = true
		}
	}
	for name := range unused {
		wrong["no lower layer calls the hook "+name] = true
	}
	for _, message := range slices.Sorted(maps.Keys(wrong)) {
		t.Error(message)
	}
}

// program is package fsm and its internal packages, type-checked from source.
type program struct {
	fset  *token.FileSet
	info  *types.Info
	fsm   *types.Package
	funcs []*ast.FuncDecl
}

var loadedFSM *program

// sharedFSM loads package fsm once for all tests, which run one at a time.
func sharedFSM(t *testing.T) *program {
	t.Helper()
	if loadedFSM == nil {
		loadedFSM = loadFSM(t, "")
	}
	return loadedFSM
}

// loadFSM adds extra, unless it is empty, to package fsm as another file.
func loadFSM(t *testing.T, extra string) *program {
	t.Helper()
	p := &program{fset: token.NewFileSet(), info: &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
	}}
	parse := func(name string, source any) *ast.File {
		f, err := parser.ParseFile(p.fset, name, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok {
				p.funcs = append(p.funcs, fn)
			}
		}
		return f
	}
	conf := types.Config{Importer: importer.ForCompiler(p.fset, "gc", exports(t))}
	dirs, _ := filepath.Glob("../../fsm/internal/*")
	for _, dir := range append(dirs, "../../fsm") {
		var files []*ast.File
		names, _ := filepath.Glob(dir + "/*.go")
		for _, name := range names {
			if !strings.HasSuffix(name, "_test.go") {
				files = append(files, parse(name, nil))
			}
		}
		if dir == "../../fsm" && extra != "" {
			files = append(files, parse("extra.go", extra))
		}
		var err error
		p.fsm, err = conf.Check(module+strings.TrimPrefix(dir, "../.."), p.fset, files, p.info)
		if err != nil {
			t.Fatal(err)
		}
	}
	return p
}

func (p *program) file(pos token.Pos) string { return filepath.Base(p.fset.Position(pos).Filename) }

// shortName returns Type.Method for a method, and the name of any other function.
func shortName(f *types.Func) string {
	if recv := f.Signature().Recv(); recv != nil {
		return strings.TrimPrefix(qualifiedName(recv.Type()), f.Pkg().Path()+".") + "." + f.Name()
	}
	return f.Name()
}
