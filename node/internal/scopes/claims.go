package scopes

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// A claim is something that a spec uses outside its app.
type claim struct {
	kind     claimKind
	name     string // of a secret or a host, or a global name
	port     int
	path     string // of a route
	field    string // in which a secret is used without being read
	registry string // that gets a pull secret
}

type claimKind uint8

const (
	onHost      claimKind = iota // access to the host
	onCommand                    // a command with user: auto, which reaches loopback ports
	onSecret                     // the value of a secret
	onSecretUse                  // a secret that only supnode reads
	onRoute
	onName
	onPort
	onReplicaPort // the port of a further replica, which follows from that of the first
)

// A site is where a spec makes a claim.
type site struct {
	child  sup.Name // the path of the child
	what   string   // the field, or a description
	remedy string   // for access to the host; may be empty
}

// A form says how to read a container that names no network.
type form bool

const (
	written form = true  // the leader will give it a private one
	stored  form = false // it has the host's
)

// A walker finds the claims of specs by applying rules to their fields.
type walker struct {
	rules map[string]rule
	form  form
	found func(claim, site)

	parsed map[parsedCommand]bool // replicas repeat a command, and parsing it is slow

	// These describe the position of the walk.
	path   sup.Name
	fields []string // the JSON names that lead from the child to the field
	child  *sup.ChildSpec
	exec   *sup.ExecArgs
}

type parsedCommand struct {
	json    string
	hasPort bool
}

// A rule reports the claims of a field that is set.
type rule func(w *walker, value reflect.Value)

func (w *walker) walk(spec fsm.NamedSpec) {
	w.path = spec.Supervisor
	if spec.Manifest != nil {
		w.value(reflect.ValueOf(spec.Manifest))
	} else {
		w.visitChild(spec.Spec, spec.Child)
	}
}

// value applies the rules to the structs that v is or contains.
func (w *walker) value(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		w.value(v.Elem())
	case reflect.Slice:
		for i := 0; i < v.Len() && hasFields(v.Type()); i++ {
			w.value(v.Index(i))
		}
	case reflect.Map:
		if hasFields(v.Type()) {
			for _, element := range v.Seq2() {
				w.value(element)
			}
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[sup.ChildSpec]() {
			w.visitChild(new(v.Interface().(sup.ChildSpec)), "")
		} else {
			w.visitFields(v)
		}
	}
}

// hasFields reports whether a type is a struct or leads to one.
func hasFields(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return hasFields(t.Elem())
	}
	return t.Kind() == reflect.Struct
}

func (w *walker) visitFields(v reflect.Value) {
	for i := range v.NumField() {
		value := v.Field(i)
		if isUnset(value) {
			continue
		}
		field := v.Type().Field(i)
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		w.fields = append(w.fields, cmp.Or(strings.Trim(name, "-"), field.Name))
		if rule := w.rules[v.Type().Name()+"."+field.Name]; rule != nil {
			rule(w, value)
			w.value(value)
		} else {
			hostAccess(w, value)
		}
		w.fields = w.fields[:len(w.fields)-1]
	}
}

func isUnset(v reflect.Value) bool {
	return v.IsZero() || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
}

func (w *walker) visitChild(c *sup.ChildSpec, id sup.ChildID) {
	path, fields, outer := w.path, w.fields, w.child
	defer func() { w.path, w.fields, w.child = path, fields, outer }()
	w.path, w.fields, w.child = path.Sub(cmp.Or(c.ReplicaOf, id, c.ID, "*")), nil, c
	w.visitFields(reflect.ValueOf(c).Elem())
}

func (w *walker) claim(c claim) { w.found(c, site{child: w.path, what: w.field()}) }

func (w *walker) field() string { return strings.Join(w.fields, ".") }

func (w *walker) claimHost(what, remedy string) {
	w.found(claim{kind: onHost}, site{w.path, what, remedy})
}

// command finds the claims of the current child's command.
func (w *walker) command() {
	c := w.child
	if len(c.Args) == 0 {
		w.claimHost("a template without a command", "put the command into the template")
		return
	}
	key := parsedCommand{fmt.Sprintf("%s", c.Args), c.Port != 0}
	if w.parsed[key] {
		return
	}
	if w.parsed == nil {
		w.parsed = map[parsedCommand]bool{}
	}
	w.parsed[key] = true

	a, wrong := sup.ParseExecArgs(c.SpawnArgs())
	hasOwnNetwork := a.Network.IsPrivate() || a.Network == "" && a.ContainerPort != 0
	getsOwnNetwork := w.form == written && a.Network == "" && c.Port == 0
	switch {
	case len(wrong) > 0 || slices.ContainsFunc(c.Args, repeatsField):
		w.claimHost("a command with an invalid or repeated field", "correct it")
	case a.Image == "" && a.User == "auto":
		w.found(claim{kind: onCommand}, site{child: w.path})
	case a.Image == "":
		w.claimHost("a command without `user: auto`", "set `user: auto`")
	case !hasOwnNetwork && !getsOwnNetwork:
		w.claimHost("the host's network", "set `network: private`, and container_port in place of port")
	}
	fields := w.fields
	w.exec, w.fields = &a, nil
	w.visitFields(reflect.ValueOf(a))
	w.exec, w.fields = nil, fields
}

// repeatsField reports whether an argument has a field twice. The readers of a command disagree about such a field.
func repeatsField(arg json.RawMessage) bool { return !jsontext.Value(arg).IsValid() }

func allowed(*walker, reflect.Value) {}

func hostAccess(w *walker, _ reflect.Value) { w.claimHost(w.field(), "") }

func inContainers(w *walker, v reflect.Value) {
	if w.exec.Image == "" {
		hostAccess(w, v)
	}
}

func behavior(w *walker, v reflect.Value) {
	if v.String() == sup.ExecBehavior {
		w.command()
	} else {
		w.claimHost("a Go behavior", "") // it runs in the node's process
	}
}

func ownAccount(w *walker, v reflect.Value) {
	if sup.Name(v.String()) != fsm.TopLevel(w.path) {
		hostAccess(w, v)
	}
}

func mounts(w *walker, v reflect.Value) {
	for _, text := range texts(v) {
		m := sup.ParseMount(text)
		isTimeZone := m.ReadOnly && (m.HostPath == "/etc/localtime" || m.HostPath == "/etc/timezone")
		root, below, _ := strings.Cut(m.HostPath, "/")
		// The node refuses a link that leaves these directories.
		isUploaded := (root == sup.FilesDir || root == "${BUNDLE_DIR}") && !slices.Contains(strings.Split(below, "/"), "..")
		if m.Volume == "" && !isTimeZone && !isUploaded {
			w.claimHost("a host path in volumes", "use a named volume, files or a bundle")
		}
	}
}

func readsSecrets(w *walker, v reflect.Value) {
	for _, name := range texts(v) {
		w.claim(claim{kind: onSecret, name: name})
	}
}

// usesSecret returns the rule for a field that holds either one of the keywords, or a secret that only supnode reads.
func usesSecret(keywords ...string) rule {
	return func(w *walker, v reflect.Value) {
		if !slices.Contains(keywords, v.String()) {
			w.claim(claim{kind: onSecretUse, name: v.String(), field: w.field()})
		}
	}
}

// pullSecret includes the registry in its claim, because a registry of the token's choice would receive the value.
func pullSecret(w *walker, v reflect.Value) {
	repository, _, _ := w.exec.Image.Split()
	registry, _, _ := strings.Cut(repository, "/")
	w.claim(claim{kind: onSecretUse, name: v.String(), field: w.field(), registry: registry})
}

func routeHosts(w *walker, v reflect.Value) {
	path := cmp.Or(strings.TrimSuffix(w.child.Route.Path, "/"), "/")
	for _, host := range texts(v) {
		w.claim(claim{kind: onRoute, name: strings.ToLower(host), path: path})
	}
}

func globalNames(w *walker, v reflect.Value) {
	for _, name := range texts(v) {
		w.claim(claim{kind: onName, name: name})
	}
}

func publishedPort(w *walker, v reflect.Value) {
	w.claim(claim{kind: onPort, port: sup.ListenAddr(v.String()).Port()})
}

// fixedPort traces the port of a replica back to that of the first one, so that a token can scale a set up.
func fixedPort(w *walker, _ reflect.Value) {
	c, port := w.child, w.child.Port
	digits, isReplica := strings.CutPrefix(string(c.ID), string(c.ReplicaOf)+".")
	if n, _ := strconv.Atoi(digits); isReplica && n > 1 {
		w.claim(claim{kind: onReplicaPort, port: port})
		port -= n - 1
	}
	w.claim(claim{kind: onPort, port: port})
}

// subtree walks the encoded manifest of a sub-supervisor with count 0.
func subtree(w *walker, v reflect.Value) {
	var spec sup.Spec
	if json.Unmarshal(v.Bytes(), &spec) != nil {
		hostAccess(w, v)
		return
	}
	w.value(reflect.ValueOf(spec.WithDefaults()))
}

// texts returns a string, the elements of a list of strings, or the values of a map of strings in order.
func texts(v reflect.Value) (all []string) {
	if v.Kind() == reflect.String {
		return []string{v.String()}
	}
	for _, element := range v.Seq2() {
		all = append(all, element.String())
	}
	slices.Sort(all)
	return all
}
