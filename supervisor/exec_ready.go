package supervisor

import "encoding/json"

// Ready is the condition under which a command counts as started. Exactly one of Notify, After,
// Exit, Command, TCP, HTTP and Healthcheck must be set. The last four are probes, as in Liveness.
type Ready struct {
	Notify   bool     `json:"notify,omitempty" doc:"Wait for READY=1 on NOTIFY_SOCKET, like systemd's Type=notify."`
	After    Duration `json:"after,omitempty" doc:"Wait until the command has run for this long."`
	Command  []string `json:"command,omitempty" doc:"Probe program and its arguments. Exit status 0 means ready."`
	TCP      string   `json:"tcp,omitempty" doc:"HOST:PORT that must accept a connection."`
	HTTP     string   `json:"http,omitempty" doc:"URL, or path at PORT, that must answer a GET request with a status from 200 to 399."`
	Interval Duration `json:"interval,omitempty" doc:"Time between the starts of consecutive probes; the first runs immediately. Default: 250ms."`
	Timeout  Duration `json:"timeout,omitempty" doc:"Timeout of each probe. Default: 1s."`
	Exit     bool     `json:"exit,omitempty" doc:"Wait until the command exits normally, within init_timeout. Requires restart: transient." since:"3"`
	Recheck  Duration `json:"recheck,omitempty" doc:"Repeat the probe at this interval after the start. A command that fails it keeps running but is taken out of rotation. Default: 5s with a route, and otherwise never." since:"4"`
	Failures int      `json:"failures,omitempty" doc:"Number of consecutive failed rechecks after which the command is unready. Default: 3." since:"4"`

	Healthcheck bool `json:"healthcheck,omitempty" doc:"Run the image's HEALTHCHECK as the probe. The image's timeout replaces the default." since:"5"`

	Headers map[string]string `json:"headers,omitempty" doc:"Headers of an http probe. They replace those that it takes from the route, such as Host." since:"6"`
}

// The default and minimum readiness probe intervals. Timeout defaults to DefaultProbeTimeout.
const (
	DefaultReadyInterval Duration = 250e6
	minReadyInterval     Duration = 10e6
)

// ready reads the field of that name.
func (o *object) ready(raw json.RawMessage) *Ready {
	in, ok := o.v.object(o.at+".ready", raw,
		`ready must be an object, such as {"tcp": "127.0.0.1:8080"}, {"notify": true} or {"after": "2s"}`)
	if !ok {
		return nil
	}
	r := &Ready{}
	in.roots = o.roots
	in.fill("ready", r)
	in.between("after", r.After, 1e6, maxProbeWait)
	in.between("interval", r.Interval, minReadyInterval, maxProbeWait)
	in.between("timeout", r.Timeout, minProbeTimeout, maxProbeWait)
	in.between("recheck", r.Recheck, minProbeInterval, maxProbeWait)
	in.probeHeaders(r.Headers)
	if !in.exactlyOne(in.probeKinds("notify", "after", "exit", "command", "tcp", "http")...) {
		return r
	}
	if !in.given("notify") && !in.given("after") && !in.given("exit") {
		in.probe(r.Healthcheck, r.Command, r.TCP, r.HTTP)
		if !in.given("interval") {
			r.Interval = DefaultReadyInterval
		}
		if !in.given("timeout") && !r.Healthcheck {
			r.Timeout = DefaultProbeTimeout
		}
		switch {
		case !in.given("failures") && in.given("recheck"):
			r.Failures = DefaultProbeFailures
		case !in.given("failures"), in.bad["failures"]:
		case !in.given("recheck"):
			in.wrong("failures", "applies only with recheck; init_timeout bounds the probes of the start")
		case r.Failures < 1 || r.Failures > maxProbeFailures:
			in.wrong("failures", "%d is not between 1 and %d", r.Failures, maxProbeFailures)
		}
		return r
	}
	if in.given("notify") && !in.bad["notify"] && !r.Notify {
		in.wrong("notify", "must be true or omitted")
	}
	if in.given("exit") && !in.bad["exit"] && !r.Exit {
		in.wrong("exit", "must be true or omitted")
	}
	for _, name := range []string{"interval", "timeout"} {
		if in.given(name) {
			in.wrong(name, "applies only to command, tcp and http probes; init_timeout bounds the whole start")
		}
	}
	for _, name := range []string{"recheck", "failures"} {
		if in.given(name) {
			in.wrong(name, "applies only to command, tcp and http probes")
		}
	}
	return r
}
