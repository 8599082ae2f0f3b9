// Package globals is an implementation detail that describes the process-wide state of libraries that
// a program may share with supnode. It must not import supnode.
package globals

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/prometheus/client_golang/prometheus"
)

// Print writes the state to stdout, as a JSON object of strings.
func Print() {
	state := map[string]string{
		"huma.ValidateStrictCasing": fmt.Sprint(huma.ValidateStrictCasing),
		"huma.DefaultArrayNullable": fmt.Sprint(huma.DefaultArrayNullable),
		"huma.DefaultFormats":       fmt.Sprint(slices.Sorted(maps.Keys(huma.DefaultFormats))),
		"huma.NewError":             nameOf(huma.NewError),
		"huma.NewErrorWithContext":  nameOf(huma.NewErrorWithContext),
		"huma.ErrorFormatter":       nameOf(huma.ErrorFormatter),
		"huma.GenerateOperationID":  nameOf(huma.GenerateOperationID),
		"huma.GenerateSummary":      nameOf(huma.GenerateSummary),
		"an error of huma":          fmt.Sprintf("%#v", huma.NewErrorWithContext(nil, http.StatusNotFound, "no such order")),
	}
	// A mux does not list its patterns, so these are the paths that libraries are known to register.
	for _, path := range []string{"/", "/metrics", "/debug/vars", "/debug/pprof/", "/debug/requests", "/debug/events", "/v1/status"} {
		_, state["route "+path] = http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, path, nil))
	}
	flag.VisitAll(func(f *flag.Flag) { state["flag "+f.Name] = f.DefValue })
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		state["variable "+name] = value
	}
	families, err := prometheus.DefaultGatherer.Gather()
	if err != nil {
		log.Fatal(err)
	}
	for _, family := range families {
		state["metric "+family.GetName()] = family.GetType().String()
	}
	if err := json.NewEncoder(os.Stdout).Encode(state); err != nil {
		log.Fatal(err)
	}
}

func nameOf(function any) string {
	return runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Name()
}
