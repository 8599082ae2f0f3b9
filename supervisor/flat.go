package supervisor

import (
	"encoding/json"
	"reflect"
	"strings"
)

// FlatCommand holds the fields of ExecArgs when a manifest writes them directly on a child:
//
//	{id: web, command: /bin/sleep, args: [60]}
//
// It exists for decoding only. WithDefaults converts it to Behavior and Args, which Go programs
// should set instead. The values stay raw so that both forms go through the same parser.
type FlatCommand struct {
	Command      json.RawMessage `json:"command,omitempty"`
	Env          json.RawMessage `json:"env,omitempty"`
	EnvFile      json.RawMessage `json:"env_file,omitempty"`
	Dir          json.RawMessage `json:"dir,omitempty"`
	StopSignal   json.RawMessage `json:"stop_signal,omitempty"`
	Liveness     json.RawMessage `json:"liveness,omitempty"`
	Limits       json.RawMessage `json:"limits,omitempty"`
	Ready        json.RawMessage `json:"ready,omitempty"`
	User         json.RawMessage `json:"user,omitempty"`
	Umask        json.RawMessage `json:"umask,omitempty"`
	StdinOpen    json.RawMessage `json:"stdin_open,omitempty"`
	StopSignalTo json.RawMessage `json:"stop_signal_to,omitempty"`
	NormalExit   json.RawMessage `json:"normal_exit,omitempty"`
	Group        json.RawMessage `json:"group,omitempty"`
	Watchdog     json.RawMessage `json:"watchdog,omitempty"`
	Bundle       json.RawMessage `json:"bundle,omitempty"`
	Writable     json.RawMessage `json:"writable,omitempty"`
	Files        json.RawMessage `json:"files,omitempty"`

	Image         json.RawMessage `json:"image,omitempty"`
	PullSecret    json.RawMessage `json:"pull_secret,omitempty"`
	ContainerPort json.RawMessage `json:"container_port,omitempty"`
	Volumes       json.RawMessage `json:"volumes,omitempty"`

	Init     json.RawMessage `json:"init,omitempty"`
	ShmSize  json.RawMessage `json:"shm_size,omitempty"`
	Hostname json.RawMessage `json:"hostname,omitempty"`
	TTY      json.RawMessage `json:"tty,omitempty"`
	Network  json.RawMessage `json:"network,omitempty"`
	Tmpfs    json.RawMessage `json:"tmpfs,omitempty"`

	Networks json.RawMessage `json:"networks,omitempty"`
	DNS      json.RawMessage `json:"dns,omitempty"`

	ReadOnly        json.RawMessage `json:"read_only,omitempty"`
	NoNewPrivileges json.RawMessage `json:"no_new_privileges,omitempty"`

	EnvSecret json.RawMessage `json:"env_secret,omitempty"`
	Attach    json.RawMessage `json:"attach,omitempty"`
	Terminal  json.RawMessage `json:"terminal,omitempty"`
	Replaces  json.RawMessage `json:"replaces,omitempty"`

	ArgSecrets json.RawMessage `json:"arg_secrets,omitempty"`
	AccountOf  json.RawMessage `json:"account_of,omitempty"`

	MountsOnly json.RawMessage `json:"mounts_only,omitempty"`
	Log        json.RawMessage `json:"log,omitempty"`
}

// unflattened converts a valid flat command. An invalid one is left for Validate, which can then
// report the locations that the user wrote.
func (c ChildSpec) unflattened() ChildSpec {
	if c.FlatCommand == nil {
		return c
	}
	v := validator{inTemplate: c.ID == ""} // it may be one, and a template has further rules
	if nested := v.flat("", c); len(v.errors) == 0 {
		return nested
	}
	return c
}

// flat validates the command of a flat child and returns the child in nested form.
func (v *validator) flat(at string, c ChildSpec) ChildSpec {
	if c.Behavior != "" || c.Supervisor != nil {
		for field, value := range reflect.ValueOf(*c.FlatCommand).Fields() {
			switch name := jsonName(field); {
			case value.IsNil():
			case c.Supervisor != nil:
				v.add(at+name, "a sub-supervisor cannot have %s; set it on its children", name)
			default:
				v.add(at+name,
					"%s cannot be combined with behavior; omit behavior and write command, args and the other command fields on the child",
					name)
			}
		}
		return c
	}
	c, first := c.nested(), len(v.errors)
	v.args(at, c)
	for i := first; i < len(v.errors); i++ {
		v.errors[i].Location = strings.Replace(v.errors[i].Location, at+"args[0].", at, 1)
	}
	return c
}
