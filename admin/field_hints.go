package admin

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/textutil"
	sup "github.com/supnode/supnode/supervisor"
)

// fieldsIn lists the fields of each object in a manifest, by the name of the field that holds it.
// durations lists the duration fields of manifests and other requests.
var fieldsIn, durations = func() (map[string][]string, []string) {
	fields, durations := map[string][]string{}, []string{"lease_ttl", "heartbeat_interval"}
	var add func(holder string, t reflect.Type)
	add = func(holder string, t reflect.Type) {
		for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
			t = t.Elem()
		}
		if t == reflect.TypeFor[sup.Duration]() {
			durations = append(durations, holder)
		}
		if t.Kind() != reflect.Struct {
			return
		}
		for _, f := range reflect.VisibleFields(t) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if name != "" && name != "-" && !slices.Contains(fields[holder], name) {
				fields[holder] = append(fields[holder], name)
				add(name, f.Type)
			}
		}
	}
	add("supervisor", reflect.TypeFor[sup.Spec]())
	add("children", reflect.TypeFor[sup.ExecArgs]())
	add("child_template", reflect.TypeFor[sup.ExecArgs]())
	return fields, durations
}()

// foreignFields translates the field names of Compose, Kubernetes and pm2.
var foreignFields = map[string]string{
	"replicas": "count", "instances": "count", "depends_on": "after", "environment": "env", "cwd": "dir",
	"working_dir": "dir", "script": "command", "healthcheck": "liveness", "cron": "schedule",
	"entrypoint": "command", "ports": "publish", "services": "children", "apps": "children",
}

// fieldHint suggests a correction for the unknown field at location.
func fieldHint(location string) string {
	path := strings.Split(location, ".")
	name := path[len(path)-1]
	known := slices.Concat(fieldsIn["supervisor"], fieldsIn["children"]) // a request body can be either
	if len(path) > 1 {
		holder, _, _ := strings.Cut(path[len(path)-2], "[")
		known = fieldsIn[holder]
	}
	meant := foreignFields[name]
	switch {
	case slices.Contains(known, meant):
	case slices.Contains(fieldsIn["children"], name):
		return "; it is a field of a child"
	case slices.Contains(fieldsIn["supervisor"], name):
		return "; it is a field of a supervisor"
	default:
		if meant = textutil.Closest(name, known); meant == "" {
			return ""
		}
	}
	return fmt.Sprintf("; did you mean %q?", meant)
}
