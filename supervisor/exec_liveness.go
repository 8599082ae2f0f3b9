package supervisor

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Liveness is a probe that detects a hung command. The command is killed after several consecutive
// failures. Exactly one of Command, TCP, HTTP and Healthcheck must be set.
type Liveness struct {
	Command      []string `json:"command,omitempty" doc:"Probe program and its arguments, subject to exec.allow. Exit status 0 means success."`
	TCP          string   `json:"tcp,omitempty" doc:"HOST:PORT that must accept a connection."`
	HTTP         string   `json:"http,omitempty" doc:"URL, or path at PORT, that must answer a GET request with a status from 200 to 399."`
	Interval     Duration `json:"interval" required:"false" doc:"Time between the starts of consecutive probes. Default: 10s."`
	Timeout      Duration `json:"timeout" required:"false" doc:"Timeout of each probe. Default: 1s."`
	Failures     int      `json:"failures" required:"false" doc:"Number of consecutive failures after which the command is killed. Default: 3."`
	InitialDelay Duration `json:"initial_delay" required:"false" doc:"Delay between readiness and the first probe. Default: the interval."`
	Healthcheck  bool     `json:"healthcheck,omitempty" doc:"Run the image's HEALTHCHECK. The image's interval, timeout, retries and start period replace the defaults of the other fields." since:"5"`

	Headers map[string]string `json:"headers,omitempty" doc:"Headers of an http probe. They replace those that it takes from the route, such as Host." since:"6"`
}

// The defaults of Liveness. InitialDelay defaults to Interval.
const (
	defaultProbeInterval Duration = 10e9
	DefaultProbeTimeout  Duration = 1e9
	DefaultProbeFailures          = 3
)

// The bounds of Liveness.
const (
	minProbeInterval Duration = 1e8
	minProbeTimeout  Duration = 1e7
	maxProbeWait     Duration = 86_400e9
	maxProbeFailures          = 1000
	maxProbeHeaders           = 16
	maxProbeHeader            = 4096 // bytes of a name and its value
)

// liveness reads the field of that name.
func (o *object) liveness(raw json.RawMessage) *Liveness {
	in, ok := o.v.object(o.at+".liveness", raw, `liveness must be an object, such as {"tcp": "127.0.0.1:8080", "interval": "10s"}`)
	if !ok {
		return nil
	}
	l := &Liveness{Interval: defaultProbeInterval, Timeout: DefaultProbeTimeout, Failures: DefaultProbeFailures}
	if in.given("healthcheck") {
		l = &Liveness{} // the node takes the zero fields from the image
	}
	in.roots = o.roots
	in.fill("liveness", l)
	if !in.given("initial_delay") && !l.Healthcheck {
		l.InitialDelay = l.Interval
	}
	// any order: they are independent
	for name, zero := range map[string]bool{
		"interval": l.Interval == 0, "timeout": l.Timeout == 0, "failures": l.Failures == 0,
	} {
		if zero && l.Healthcheck { // Go programs cannot omit them
			delete(in.fields, name)
		}
	}
	in.between("interval", l.Interval, minProbeInterval, maxProbeWait)
	in.between("timeout", l.Timeout, minProbeTimeout, maxProbeWait)
	in.between("initial_delay", l.InitialDelay, 0, maxProbeWait)
	if in.given("failures") && !in.bad["failures"] && (l.Failures < 1 || l.Failures > maxProbeFailures) {
		in.wrong("failures", "%d is not between 1 and %d", l.Failures, maxProbeFailures)
	}
	if in.exactlyOne(in.probeKinds("command", "tcp", "http")...) {
		in.probe(l.Healthcheck, l.Command, l.TCP, l.HTTP)
	}
	in.probeHeaders(l.Headers)
	return l
}

var (
	headerName = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
	hostHeader = regexp.MustCompile(`^[A-Za-z0-9_.:\[\]-]+$`)
)

// probeHeaders validates the field headers.
func (o *object) probeHeaders(headers map[string]string) {
	if len(headers) > 0 && !o.given("http") {
		o.wrong("headers", "applies only to http probes")
	} else if len(headers) > maxProbeHeaders {
		o.wrong("headers", "%d headers exceed the limit of %d", len(headers), maxProbeHeaders)
	}
	for _, name := range sortedKeys(headers) {
		switch value := headers[name]; {
		case !headerName.MatchString(name):
			o.wrong("headers", "%.100q is not a header name; use letters, digits, - and _", name)
		case len(name)+len(value) > maxProbeHeader || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f }):
			o.wrong("headers", "header %.100s must be one line of at most %d bytes", name, maxProbeHeader)
		case strings.EqualFold(name, "Host") && !hostHeader.MatchString(value):
			o.wrong("headers", "%.100q is not a host name, such as shop.example.com", value)
		}
	}
}

// probe validates the target of a probe.
func (o *object) probe(healthcheck bool, command []string, tcp, http string) {
	switch {
	case o.bad["command"] || o.bad["tcp"] || o.bad["http"]:
	case o.given("healthcheck"):
		o.healthcheck(healthcheck)
	case o.given("command"):
		o.probeCommand(command)
	case o.given("tcp"):
		if strings.HasSuffix(tcp, ":"+portVariable) {
			o.wrong("tcp", needsPort)
		} else if !hostPort(tcp) {
			o.wrong("tcp", `%q is not HOST:PORT, such as "127.0.0.1:8080"`, tcp)
		}
	default:
		host, ok := strings.CutPrefix(http, "http://")
		if !ok {
			host, ok = strings.CutPrefix(http, "https://")
		}
		if !isPath(http) && (!ok || host == "" || host[0] == '/') ||
			strings.ContainsFunc(http, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
			o.wrong("http", `%q is not a URL, such as "http://127.0.0.1:8080/healthz", or a path, such as "/healthz"`, http)
		}
	}
}

func (o *object) probeCommand(command []string) {
	if len(command) == 0 || command[0] == "" {
		o.wrong("command", `a probe needs a command, such as ["/usr/bin/pg_isready", "-q"]`)
		return
	}
	if strings.Contains(command[0], "/") && !o.roots.image && !o.roots.resolve(command[0]) {
		o.wrong("command[0]", "%q is a relative path; use an absolute path or a name to look up in PATH", command[0])
	}
	for i, s := range command {
		if strings.Contains(s, "\x00") {
			o.wrong(fmt.Sprintf("command[%d]", i), nul)
		}
	}
}

func hostPort(text string) bool {
	i := strings.LastIndexByte(text, ':')
	if i <= 0 {
		return false
	}
	host := text[:i]
	if strings.Contains(host, ":") && (host[0] != '[' || host[len(host)-1] != ']') {
		return false
	}
	port, err := strconv.ParseUint(text[i+1:], 10, 16)
	return err == nil && port > 0 && !strings.ContainsAny(host, " /")
}
