package supervisor

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/supnode/supnode/internal/api/phrase"
	"github.com/supnode/supnode/internal/manifest/cmdline"
)

// commandJSON is a command as a spec stores it: ExecArgs as JSON, in the first argument. Only this
// file parses or searches that JSON, which test/architecture checks. Parsing is slow, so most
// queries first search the text.
type commandJSON []byte

// command returns the command of an exec child, or nil.
func (c *ChildSpec) command() commandJSON {
	if c.Behavior != ExecBehavior || len(c.Args) == 0 {
		return nil
	}
	return commandJSON(c.Args[0])
}

// anyCommand is like command, but also accepts the flat form.
func (c *ChildSpec) anyCommand() commandJSON {
	if c.FlatCommand != nil {
		return commandJSON(c.nested().Args[0])
	}
	return c.command()
}

// mayHold reports whether the command may contain text. JSON can hide any character in an escape.
func (j commandJSON) mayHold(text string) bool {
	return bytes.Contains(j, []byte(text)) || bytes.Contains(j, []byte(`\u00`))
}

// mentions reports whether the JSON of a command or of its extra arguments contains one of the words.
func (c *ChildSpec) mentions(words ...string) bool {
	return c.Behavior == ExecBehavior && slices.ContainsFunc(c.Args, func(arg json.RawMessage) bool {
		return slices.ContainsFunc(words, func(word string) bool { return bytes.Contains(arg, []byte(word)) })
	})
}

// parse returns the valid fields of the command.
func (j commandJSON) parse() ExecArgs {
	a, _ := ParseExecArgs([]json.RawMessage{json.RawMessage(j)})
	return a
}

// spawned parses the command as the child is started with it.
func (c *ChildSpec) spawned() (ExecArgs, []FieldError) { return ParseExecArgs(c.SpawnArgs()) }

// object decodes the command without validating it. It returns nil if there is none.
func (j commandJSON) object() map[string]any {
	if j == nil {
		return nil
	}
	value, _ := decodeArg(json.RawMessage(j))
	fields, _ := value.(map[string]any)
	return fields
}

func (j commandJSON) bundles() []Digest {
	if !j.mayHold(DigestPrefix) {
		return nil
	}
	return j.parse().Bundles()
}

// secrets returns the secrets that the variables, the arguments, the files and the image of the command need.
func (j commandJSON) secrets() (names []string) {
	if !j.mayHold(`secret"`) && !j.mayHold(`"arg_secrets"`) {
		return nil
	}
	var a struct {
		Files      map[string]struct{ Secret string }
		PullSecret string            `json:"pull_secret"`
		EnvSecret  string            `json:"env_secret"`
		ArgSecrets map[string]string `json:"arg_secrets"`
	}
	_ = json.Unmarshal(j, &a) // an invalid command does not start
	names = slices.DeleteFunc([]string{a.PullSecret, a.EnvSecret}, func(name string) bool { return name == "" })
	for _, name := range sortedKeys(a.ArgSecrets) {
		names = append(names, a.ArgSecrets[name])
	}
	for _, name := range sortedKeys(a.Files) {
		if secret := a.Files[name].Secret; secret != "" {
			names = append(names, secret)
		}
	}
	return names
}

// EnvSecretName returns the env_secret of a command, or "".
func (c *ChildSpec) EnvSecretName() string {
	var a struct {
		Name string `json:"env_secret"`
	}
	if j := c.anyCommand(); j.mayHold(`"env_secret"`) {
		_ = json.Unmarshal(j, &a) // an invalid command does not start
	}
	return a.Name
}

// images returns the command's image, if it has one.
func (j commandJSON) images() []ImageSource {
	if !j.mayHold(`"image"`) {
		return nil
	}
	var s ImageSource
	if json.Unmarshal(j, &s) != nil || s.Image == "" {
		return nil
	}
	return []ImageSource{s}
}

// volumes returns the elements of the command's volumes.
func (j commandJSON) volumes() []string {
	if !j.mayHold(`"volumes"`) {
		return nil
	}
	var a struct{ Volumes []string }
	_ = json.Unmarshal(j, &a) // an invalid command does not start
	return a.Volumes
}

// replaceImage changes the command's image if it has a replacement. It writes to the array of c.Args.
func (c *ChildSpec) replaceImage(replacements map[Image]Image) {
	command := c.anyCommand()
	var fields map[string]json.RawMessage
	var image Image
	if !command.mayHold(`"image"`) || json.Unmarshal(command, &fields) != nil ||
		json.Unmarshal(fields["image"], &image) != nil || replacements[image] == "" {
		return
	}
	if c.FlatCommand != nil {
		*c = c.nested()
	}
	fields["image"] = inJSON(replacements[image])
	c.Args[0] = inJSON(fields)
}

// setNetwork changes the field network of a container, and removes it if n is empty. Other specs may share c.Args.
func (c *ChildSpec) setNetwork(n Network) {
	if c.FlatCommand != nil {
		*c = c.nested()
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(c.command(), &fields) != nil {
		return
	}
	fields["network"] = inJSON(n)
	if n == "" {
		delete(fields, "network")
	}
	c.Args = append([]json.RawMessage{inJSON(fields)}, c.Args[1:]...)
}

// DiscreetArgs returns the Args that a viewer may read. Those of a command keep their structure.
func (c ChildSpec) DiscreetArgs() []json.RawMessage {
	args := make([]json.RawMessage, len(c.Args))
	for i := range args {
		args[i] = inJSON(phrase.Redacted)
	}
	if command := c.command().object(); command != nil {
		redactCommand(command)
		args[0] = inJSON(command)
	}
	return args
}

// editTexts replaces each value of a command's env, and each of its arguments that is no shell script, by the
// result of edit, which gets the previous argument in place of a variable for an argument. It writes to the array
// of c.Args, and skips a command that lacks the marker.
func (c *ChildSpec) editTexts(marker string, edit func(command *ExecArgs, variable, previous, text string) string) {
	next := *c
	if c.FlatCommand != nil {
		next = c.nested()
	}
	hasMarker := func(arg json.RawMessage) bool { return commandJSON(arg).mayHold(marker) }
	if next.Behavior != ExecBehavior || !slices.ContainsFunc(next.Args, hasMarker) {
		return
	}
	a, _ := ParseExecArgs(next.Args)
	fields := next.command().object()
	env, _ := fields["env"].(map[string]any)
	listed, _ := fields["args"].([]any)
	if len(a.Args) != len(listed)+len(next.Args)-1 { // an invalid command does not start
		return
	}
	changed := false
	for _, variable := range sortedKeys(a.Env) {
		if text := edit(&a, variable, "", a.Env[variable]); text != a.Env[variable] {
			env[variable], changed = text, true
		}
	}
	scripts := cmdline.Scripts(a.Command, a.Args)
	for i, arg := range a.Args {
		if slices.Contains(scripts, i) {
			continue
		}
		previous := ""
		if i > 0 {
			previous = a.Args[i-1]
		}
		switch text := edit(&a, "", previous, arg); {
		case text == arg:
		case i < len(listed):
			listed[i], changed = text, true
		default:
			next.Args[1+i-len(listed)], changed = inJSON(text), true
		}
	}
	if changed {
		next.Args[0] = inJSON(fields)
		*c = next
	}
}

// commandNetwork holds the fields that give a container its own network.
type commandNetwork struct {
	Network       Network `json:"network"`
	ContainerPort int     `json:"container_port"`
}

func (j commandJSON) network() commandNetwork {
	if j == nil || !j.mayHold(`"network"`) && !j.mayHold(`"container_port"`) {
		return commandNetwork{}
	}
	var n commandNetwork      // escapes, so it is declared only when needed
	_ = json.Unmarshal(j, &n) // an invalid command does not start
	return n
}

// networks returns the elements of the command's networks.
func (j commandJSON) networks() []string {
	if !j.mayHold(`"networks"`) {
		return nil
	}
	var a struct{ Networks []string }
	_ = json.Unmarshal(j, &a) // an invalid command does not start
	return a.Networks
}

// UndecidedFiles returns the files of a command that do not set expand either way.
func (c *ChildSpec) UndecidedFiles() map[string]File {
	j := c.command()
	if !j.mayHold(`"files"`) {
		return nil
	}
	var a struct {
		Files map[string]struct{ Expand *bool }
	}
	_ = json.Unmarshal(j, &a) // an invalid command does not start
	files := j.parse().Files
	maps.DeleteFunc(files, func(name string, _ File) bool { return a.Files[name].Expand != nil })
	return files
}

// IsJob reports whether the child is a command with ready.exit.
func (c *ChildSpec) IsJob() bool {
	if !bytes.Contains(c.command(), []byte(`"exit"`)) {
		return false
	}
	ready, _ := c.command().object()["ready"].(map[string]any)
	return ready["exit"] == true
}

// ParseExecArgs parses the arguments of an exec child. Error locations are relative to the child,
// as in args[0].command.
func ParseExecArgs(args []json.RawMessage) (ExecArgs, []FieldError) {
	var v validator
	a := v.exec("", args)
	return a, v.errors
}

func (v *validator) exec(at string, args []json.RawMessage) (a ExecArgs) {
	const want = `for example: [{"command": "/bin/sleep", "args": ["60"]}]`
	if len(args) == 0 {
		v.add(at+"args", "exec needs an argument that describes the command; %s", want)
		return a
	}
	o, ok := v.object(at+"args[0]", args[0], "the first argument of exec must be an object; "+want)
	if !ok {
		return a
	}
	o.roots = roots{bundle: o.given("bundle"), files: o.given("files"), image: o.given("image")}
	o.fill("exec", &a)
	o.roots.volumes = a.hasNamedVolumes()
	for i, raw := range args[1:] {
		a.Args = append(a.Args, v.extraArg(fmt.Sprintf("%sargs[%d]", at, i+1), raw))
	}
	v.execValues(o, &a)
	return a
}

// extraArg converts an additional exec argument to a command argument.
func (v *validator) extraArg(at string, raw json.RawMessage) (text string) {
	var number json.Number
	switch {
	case json.Unmarshal(raw, &text) == nil && raw[0] == '"':
	case json.Unmarshal(raw, &number) == nil && raw[0] != '"' && number != "":
		text = number.String()
	default:
		v.add(at, "an additional exec argument must be a string or a number")
	}
	return text
}

// SpawnArgs returns the args that the child is started with. If it has a port, PORT is added to the
// command's environment and ${PORT} is expanded in its args, env and probes. With container_port,
// both stand for that port, and SUPNODE_HOST_PORT is set to Port. MinAssignedPort stands in for a port
// that the node will assign.
func (c ChildSpec) SpawnArgs() []json.RawMessage {
	if !c.HasPort() {
		return c.Args
	}
	command := c.command().object()
	if command == nil {
		return c.Args
	}
	port := strconv.Itoa(cmp.Or(c.Port, MinAssignedPort))
	variables := map[string]any{"PORT": port}
	if inside, mapped := command["container_port"]; mapped && inside != nil {
		if c.Port != 0 {
			variables["SUPNODE_HOST_PORT"] = port
		}
		port = fmt.Sprint(inside)
		variables["PORT"] = port
	}
	for _, field := range []string{"args", "env", "ready", "liveness"} {
		if value, ok := command[field]; ok {
			command[field] = expandPort(value, port)
		}
	}
	switch env := command["env"].(type) {
	case nil:
		command["env"] = variables
	case map[string]any:
		maps.Copy(env, variables)
	}
	values := []any{command}
	for _, raw := range c.Args[1:] {
		value, _ := decodeArg(raw)
		values = append(values, expandPort(value, port))
	}
	return Args(values...)
}

func expandPort(value any, port string) any {
	switch value := value.(type) {
	case string:
		return strings.ReplaceAll(value, portVariable, port)
	case []any:
		for i := range value {
			value[i] = expandPort(value[i], port)
		}
	case map[string]any:
		for key := range value { // any order: the values are independent
			value[key] = expandPort(value[key], port)
		}
	}
	return value
}

// nested converts a flat command to the behavior and args form.
func (c ChildSpec) nested() ChildSpec {
	c.Args = Args(struct {
		*FlatCommand
		Args []json.RawMessage `json:"args,omitempty"`
	}{c.FlatCommand, c.Args})
	c.Behavior, c.FlatCommand = ExecBehavior, nil
	return c
}

// Flattened returns a command in the flat form, in which people write manifests. It returns c if
// applying that form would restart the child under the strictest comparison, which clusters use until
// they are upgraded.
func (c ChildSpec) Flattened() ChildSpec {
	var command struct {
		FlatCommand
		Args []json.RawMessage `json:"args"`
	}
	if len(c.Args) != 1 || json.Unmarshal(c.command(), &command) != nil {
		return c
	}
	flat := c
	flat.Behavior, flat.FlatCommand, flat.Args = "", &command.FlatCommand, command.Args
	if len(c.WithDefaults().Differing(flat.WithDefaults())) > 0 {
		return c
	}
	return flat
}

// Held returns the parsed ExecArgs of an exec child and their location. Package format uses it to
// check the versions of fields that are stored as JSON.
func (c ChildSpec) Held() (place string, v any) {
	if c.Schedule != nil && c.Behavior != ExecBehavior && c.FlatCommand == nil { // a new use of an old field
		return "", struct {
			Scheduled bool `json:"schedule of a Go behavior" since:"10"`
		}{true}
	}
	if c.Behavior != ExecBehavior || len(c.Args) == 0 {
		return "", nil
	}
	a := c.command().parse()
	if a.Network == NetworkInternal { // a new value of an old field
		return "args[0]", struct {
			Args    ExecArgs
			Network bool `json:"network" since:"13"`
		}{a, true}
	}
	if a.Log == LogSplit { // a new value of an old field
		return "args[0]", struct {
			Args ExecArgs
			Log  bool `json:"log" since:"13"`
		}{a, true}
	}
	if a.hasNamedVolumes() { // a new value of an old field
		return "args[0]", struct {
			Args    ExecArgs
			Volumes bool `json:"volumes" since:"5"`
		}{a, true}
	}
	if c.AssignsPort() || a.probesPath() { // new values of old fields
		return "args[0]", struct {
			Args     ExecArgs
			Assigned bool `json:"assigned ports and probes of a path" since:"5"`
		}{a, true}
	}
	if slices.Contains(stopSignalsV3, a.StopSignal) { // a new value of an old field
		return "args[0]", struct {
			Args       ExecArgs
			StopSignal bool `json:"stop_signal" since:"3"`
		}{a, true}
	}
	return "args[0]", a
}

func sameCommand(a, b ChildSpec) bool {
	if a.Behavior != ExecBehavior || b.Behavior != ExecBehavior {
		return false
	}
	// Most changes show in these fields, which are much cheaper to decode than a whole command.
	var x, y struct {
		Command string
		Args    []string
		Env     map[string]string
	}
	if len(a.Args) == 1 && len(b.Args) == 1 && json.Unmarshal(a.Args[0], &x) == nil && json.Unmarshal(b.Args[0], &y) == nil &&
		(x.Command != y.Command || !slices.Equal(x.Args, y.Args) || !maps.Equal(x.Env, y.Env)) {
		return false
	}
	form := a.canonicalCommand()
	return form != nil && slices.Equal(form, b.canonicalCommand())
}

// canonicalCommand encodes a command with its defaults written out, or returns nil if it is invalid.
func (c ChildSpec) canonicalCommand() json.RawMessage {
	a, wrong := c.spawned()
	if len(wrong) > 0 {
		return nil
	}
	if a.Image == "" { // an image has its own defaults
		a.Dir, a.StopSignal, a.StopSignalTo = cmp.Or(a.Dir, "/"), cmp.Or(a.StopSignal, defaultStopSignal), cmp.Or(a.StopSignalTo, StopGroup)
	}
	if a.Init != nil && *a.Init {
		a.Init = nil
	}
	if len(a.NormalExit) == 0 {
		a.NormalExit = []int{0}
	}
	return inJSON(a)
}
