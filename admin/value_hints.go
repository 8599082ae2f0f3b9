package admin

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// valueHint returns a message that gives the right spelling of a rejected JSON value, or "" if it
// has nothing to add to the message of the check that failed.
func valueHint(holder, name string, value any) string {
	text, isText := value.(string)
	number, isNumber := value.(float64)
	if isNumber {
		text = strconv.FormatFloat(number, 'f', -1, 64)
	}
	const maxText = 100 // hints repeat the value
	if len(text) > maxText || value == nil {
		return ""
	}
	if holder == "publish" && name == "listen" || holder == ofChild && (name == "publish" || name == "port") {
		if hint := portMappingHint(text); hint != "" {
			return hint
		}
	}
	if list, _ := value.([]any); len(list) > 0 && name == "publish" {
		value = list[0]
	}
	object, _ := value.(map[string]any)
	t := manifestObjects.types[[2]string{holder, name}]
	switch {
	case strings.HasPrefix(name, "volumes[") && object != nil:
		return `must be a string, such as "/srv/data:/data" or "/srv/data:/data:ro"`
	case holder == "env" && object != nil:
		return "must be a string; to take a variable from a secret, write secrets: {DB_PASSWORD: shop-db}"
	case name == "publish" && (object["target"] != nil || object["targetPort"] != nil || object["to"] != nil):
		return `write publish: {listen: "0.0.0.0:80", port: 8080}, where port is the command's`
	case t == nil:
	case t == reflect.TypeFor[sup.Size]() && text != "":
		if err := new(sup.Size).UnmarshalText([]byte(text)); err != nil {
			return err.Error()
		}
	case t == reflect.TypeFor[sup.Duration]():
		return durationHint(text)
	case t.Kind() == reflect.Bool && isText:
		if b, ok := booleans[strings.ToLower(text)]; ok {
			return fmt.Sprintf("expected true or false; write %t, without quotes", b)
		}
	case (t.Kind() == reflect.Int || t.Kind() == reflect.Float64) && isText:
		return numberHint(name, text)
	default:
		return shapeHint(holder, name, value, text)
	}
	return ""
}

var booleans = map[string]bool{"true": true, "yes": true, "y": true, "on": true, "false": false, "no": false, "n": false, "off": false}

var numberWithSuffix = regexp.MustCompile(`^(\d+(?:\.\d+)?)(m|%|)$`)

func numberHint(name, text string) string {
	m := numberWithSuffix.FindStringSubmatch(text)
	if m == nil {
		if strings.HasPrefix(text, "$") {
			return "expected a number; variables are not expanded in this field"
		}
		return ""
	}
	n, _ := strconv.ParseFloat(m[1], 64)
	switch {
	case m[2] == "":
		return fmt.Sprintf("expected a number; write %s, without quotes or leading zeros", strconv.FormatFloat(n, 'f', -1, 64))
	case name == "cpus":
		return fmt.Sprintf("expected a number of cores; write %s as %v", text, n/map[string]float64{"m": 1000, "%": 100}[m[2]])
	case m[2] == "%":
		return "expected a number, not a percentage"
	}
	return ""
}

var (
	looseDuration = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([a-zA-Z]*)$`)
	durationUnits = map[string]time.Duration{
		"": time.Second, "s": time.Second, "sec": time.Second, "second": time.Second, "msec": time.Millisecond, "ms": time.Millisecond,
		"m": time.Minute, "min": time.Minute, "minute": time.Minute, "h": time.Hour, "hr": time.Hour, "hour": time.Hour,
		"d": 24 * time.Hour, "day": 24 * time.Hour, "w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
	}
)

func durationHint(text string) string {
	m := looseDuration.FindStringSubmatch(text)
	if m == nil || new(sup.Duration).UnmarshalText([]byte(text)) == nil {
		return ""
	}
	if m[2] == "" {
		return fmt.Sprintf(`expected a duration, such as "%ss" or "500ms"`, m[1])
	}
	unit, ok := durationUnits[strings.ToLower(m[2])]
	if !ok {
		unit, ok = durationUnits[strings.TrimSuffix(strings.ToLower(m[2]), "s")]
	}
	n, _ := strconv.ParseFloat(m[1], 64)
	if !ok || n*float64(unit) >= 1<<63 {
		return ""
	}
	short := strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(time.Duration(n * float64(unit)).String())
	return fmt.Sprintf("expected a duration in h, m, s or ms; write %s as %s", text, short)
}

var portMapping = regexp.MustCompile(`^(?:(\d+\.\d+\.\d+\.\d+|\[[0-9a-fA-F:]+\]):)?(\d+)(?::(\d+))?(/tcp|/udp)?$`)

// portMappingHint translates Docker's [IP:]HOST_PORT[:CONTAINER_PORT][/PROTOCOL].
func portMappingHint(text string) string {
	m := portMapping.FindStringSubmatch(text)
	if m == nil || m[3] == "" && m[4] == "" {
		return ""
	}
	ip, listen, port := m[1], m[2], m[3]
	if m[4] == "/udp" {
		return "only TCP ports can be published"
	}
	ip = cmp.Or(ip, "0.0.0.0")        // Docker's default
	if port == "" || port == listen { // the command and the node cannot listen on the same port
		return fmt.Sprintf(
			`write publish: "%s:%s", and give the command another port with port (and container_port, for an image)`,
			ip, listen)
	}
	return fmt.Sprintf(
		`write %s as publish: {listen: "%s:%s", port: %s}; for an image, write publish: "%[2]s:%[3]s", container_port: %[4]s and another port`,
		text, ip, listen, port)
}

// shapes holds an example of each field whose value has another form in other tools, by holder.
var shapes = map[string]map[string]string{
	ofSupervisor: {
		"children": "[{id: web, command: /opt/web/server}]", "spread": "zone", "restart_intensity": "{max_restarts: 5, within: 10s}",
	},
	ofChild: {
		"secrets": "{DB_PASSWORD: shop-db}", "after": "[db]", "require": "{zone: a}", "labels": "{team: shop}",
		"files": "{app.conf: {from: ./app.conf}}", "schedule": `{cron: "*/5 * * * *"}`, "backoff": "{initial: 5s}",
		"reserve": "{memory: 512MiB}", "update": "{max_parallel: 1}", "restart": "permanent", "names": "[db]", "port": "8080",
	},
	"liveness": {"command": "[/usr/bin/pg_isready, -q]", "tcp": `"127.0.0.1:8080"`, "http": probeURL},
	"ready":    {"command": "[/usr/bin/pg_isready, -q]", "tcp": `"127.0.0.1:8080"`, "http": probeURL},
}

var plainWord = regexp.MustCompile(`^[A-Za-z][\w.-]{0,62}$`)

// shapeHint answers a list where a mapping is expected, and the like. It uses the user's own value in
// the example where the meaning is clear.
func shapeHint(holder, name string, value any, text string) string {
	example := shapes[holder][name]
	want := shapeOf(manifestObjects.types[[2]string{holder, name}])
	if example == "" || want == shapeOf(reflect.TypeOf(value)) {
		return ""
	}
	word := text
	if list, _ := value.([]any); len(list) > 0 {
		word, _ = list[0].(string)
	}
	switch {
	case name == "secrets" && plainWord.MatchString(word):
		variable := strings.ToUpper(strings.NewReplacer("-", "_", ".", "_").Replace(word))
		return fmt.Sprintf("expected a mapping; write secrets: {%s: %s} for a variable, or files: {%[2]s: {secret: %[2]s}} for a file",
			variable, word)
	case (name == "after" || name == "names") && plainWord.MatchString(text):
		example = "[" + text + "]"
	case name == "schedule" && (strings.HasPrefix(text, "@") || strings.Count(text, " ") >= 4):
		example = fmt.Sprintf("{cron: %q}", text)
	case name == "schedule" && new(sup.Duration).UnmarshalText([]byte(text)) == nil:
		example = "{every: " + text + "}"
	case name == "tcp" && text != "":
		example = fmt.Sprintf(`"127.0.0.1:%s"`, text)
	case name == "restart" && value == false:
		example = noRestart
	case name == "spread" && value == true:
		return "expected the name of a node tag; to spread replicas over nodes, write selector: spread"
	}
	return fmt.Sprintf("expected %s; write %s: %s", want, name, example)
}

func shapeOf(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Slice:
		return "a list"
	case reflect.Map, reflect.Struct:
		return "a mapping"
	case reflect.String:
		return "a string"
	}
	return "a number"
}
