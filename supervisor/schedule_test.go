package supervisor

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestInvalidSchedules(t *testing.T) {
	check := func(manifest, want string) {
		t.Helper()
		var s Spec
		if err := json.Unmarshal([]byte(manifest), &s); err != nil {
			t.Fatal(err)
		}
		if _, errs := s.Prepared(); !strings.Contains(fmt.Sprint(errs), want) {
			t.Errorf("%s: got %v, want %q", manifest, errs, want)
		}
	}
	for schedule, want := range map[string]string{
		`{}`:                                        "exactly one of",
		`{"cron": "@daily", "every": "1h"}`:         "exactly one of",
		`{"cron": "60 * * * *"}`:                    `schedule.cron invalid minute "60"`,
		`{"cron": "0 */0 * * *"}`:                   "invalid hour",
		`{"cron": "0 0 * * fry"}`:                   "invalid day of week",
		`{"cron": "0 0 30 2 *"}`:                    "never occurs",
		`{"cron": "0 0 * * * *"}`:                   "expected 5 fields",
		`{"cron": "@reboot"}`:                       "not supported",
		`{"cron": "@every 1h"}`:                     "not supported",
		`{"cron": "TZ=UTC 0 0 * * *"}`:              "set time_zone",
		`{"cron": "@daily", "time_zone": "Local"}`:  "unknown time zone",
		`{"cron": "@daily", "time_zone": "Mars/X"}`: "unknown time zone",
		`{"every": "1h", "time_zone": "UTC"}`:       "only to cron",
		`{"every": "999ms"}`:                        "at least 1s",
		`{"every": "infinity"}`:                     "at least 1s",
		`{"at": "tomorrow"}`:                        "RFC 3339",
		`{"every": "1h", "jitter": "25h"}`:          "schedule.jitter",
		`{"every": "1h", "start_deadline": "1ms"}`:  "schedule.start_deadline",
		`{"every": "1h", "retries": 11}`:            "schedule.retries",
		`{"every": "1h", "overlap": "allow"}`:       "skip or wait",
		`{"every": "1h"}, "restart": "permanent"`:   "not restarted",
		`{"every": "1h"}, "on_disconnect": "keep"`:  "keep cannot",
	} {
		check(`{"children": [{"id": "job", "command": "true", "schedule": `+schedule+`}]}`, want)
	}
	const job = `"command": "true", "schedule": {"every": "1h"}`
	check(`{"strategy": "one_for_all", "children": [{"id": "job", `+job+`}]}`, "top-level one_for_one")
	check(`{"strategy": "simple_one_for_one", "child_template": {`+job+`}}`, "top-level one_for_one")
	check(`{"children": [{"id": "s", "supervisor": {"children": [{"id": "job", `+job+`}]}}]}`, "top-level one_for_one")
	check(`{"children": [{"id": "job", `+job+`}, {"id": "w", "command": "true", "after": ["job"]}]}`, "cannot be a dependency")
	check(`{"children": [{"id": "job", "behavior": "go", "restart": "transient", "schedule": {"every": "1h"}}]}`, "not restarted")
	check(`{"children": [{"id": "job", "supervisor": {}, "schedule": {"every": "1h"}}]}`, "children[0].schedule")
}
