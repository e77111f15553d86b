package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
)

func TestTakeoversAreKept(t *testing.T) {
	kept := Takeovers{filepath.Join(t.TempDir(), "data", "takeovers")}
	promotion := host.Change{
		What: host.Promotion, Node: "a", Cluster: "c", Term: "7:a", Time: time.UnixMilli(1_700_000_000_123).UTC(), Reason: "the master is silent",
		Promoted: &host.PromotionReport{
			After: "6:b", Heard: []host.HeardReport{{Node: "b", Age: host.Millis(5 * time.Second)}},
			Detection: host.Millis(1234567 * time.Nanosecond), Start: host.Millis(3 * time.Millisecond), InFlight: 3, Replayed: 1, Held: 1, Dropped: 1,
		},
	}
	handover := host.Change{
		What: host.HandedOver, Node: "a", Term: "7:a", Time: promotion.Time.Add(time.Hour), Reason: "asked for",
		Ended: &host.EndReport{Drain: host.Millis(time.Second), To: "b", Successor: "b", SuccessorTerm: "8:b", Takeover: host.Millis(2 * time.Millisecond)},
	}
	for _, c := range []host.Change{promotion, handover} {
		if err := kept.keep(c); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(filepath.Join(kept.dir, "7-a-promotion.json"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), `"detection_ms": 1.235,`) || !strings.Contains(string(text), `"replayed": 1,`) {
		t.Errorf("report:\n%s", text)
	}
	changes, warnings, err := kept.List()
	promotion.Promoted.Detection = host.Millis(1235 * time.Microsecond) // what is written
	if err != nil || len(warnings) > 0 || !sameReports(changes, []host.Change{promotion, handover}) {
		t.Errorf("%+v, %v, %v", changes, warnings, err)
	}
}

// sameReports compares what is written of them.
func sameReports(got, want []host.Change) bool {
	a, errA := json.Marshal(got)
	b, errB := json.Marshal(want)
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

// Who reads reports with a program finds the same fields in each, whatever their values.
func TestTakeoversHaveAllFields(t *testing.T) {
	var fields func(of reflect.Type, object map[string]any) []string
	fields = func(of reflect.Type, object map[string]any) (missing []string) {
		for i := range of.NumField() {
			name := of.Field(i).Tag.Get("json")
			if name == "-" { // it is in no report
				continue
			}
			value, there := object[name]
			kind := of.Field(i).Type.Kind()
			if !there || kind == reflect.Slice && value == nil {
				missing = append(missing, name)
			}
			if inner, is := value.(map[string]any); is && kind == reflect.Pointer {
				missing = append(missing, fields(of.Field(i).Type.Elem(), inner)...)
			}
		}
		return missing
	}
	text, err := json.Marshal(host.Change{Promoted: &host.PromotionReport{}, Ended: &host.EndReport{}, Returned: &host.ReturnReport{}})
	if err != nil {
		t.Fatal(err)
	}
	var object map[string]any
	if err := json.Unmarshal(text, &object); err != nil {
		t.Fatal(err)
	}
	if missing := fields(reflect.TypeFor[host.Change](), object); len(missing) > 0 {
		t.Errorf("%q are missing, or no lists, in %s", missing, text)
	}
}

// Several nodes may come back while one leads, and one of them more than once.
func TestReturnsAreKeptApart(t *testing.T) {
	kept := Takeovers{t.TempDir()}
	first := time.UnixMilli(1_700_000_000_123).UTC()
	returned := func(from string, at time.Time) host.Change {
		return host.Change{What: host.Returned, Term: "7:a", Time: at, Returned: &host.ReturnReport{From: from, Twice: []string{from + at.String()}, TwiceCount: 1}}
	}
	want := []host.Change{returned("b", first), returned("c", first.Add(time.Second)), returned("b", first.Add(time.Minute))}
	for _, c := range want {
		if err := kept.keep(c); err != nil {
			t.Fatal(err)
		}
	}
	if changes, _, err := kept.List(); err != nil || !sameReports(changes, want) {
		t.Errorf("%+v, %v", changes, err)
	}
}

// The number of reports is bounded, the oldest go, and what is not ours stays.
func TestTakeoversAreBounded(t *testing.T) {
	kept := Takeovers{t.TempDir()}
	if err := os.WriteFile(filepath.Join(kept.dir, "notes.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	start := time.Now().Add(-time.Hour)
	for i := range keptTakeovers + 20 {
		c := host.Change{What: host.Promotion, Term: fmt.Sprintf("%d:a", i), Time: start.Add(time.Duration(i) * time.Second)}
		if err := kept.keep(c); err != nil {
			t.Fatal(err)
		}
		// The order is that of the files' times, which may be coarse.
		if err := os.Chtimes(filepath.Join(kept.dir, fmt.Sprintf("%d-a-promotion.json", i)), c.Time, c.Time); err != nil {
			t.Fatal(err)
		}
	}
	changes, _, err := kept.List()
	if err != nil || len(changes) != keptTakeovers || changes[len(changes)-1].Term != fmt.Sprintf("%d:a", keptTakeovers+19) || changes[0].Term != "20:a" {
		t.Errorf("%d reports, %v", len(changes), err)
	}
	if newest, _, err := kept.newest(20); err != nil || !sameReports(newest, changes[len(changes)-20:]) {
		t.Errorf("the newest are %+v, %v", newest, err)
	}
	names, err := filepath.Glob(filepath.Join(kept.dir, "*"))
	if err != nil || len(names) != keptTakeovers+1 || !slices.Contains(names, filepath.Join(kept.dir, "notes.txt")) {
		t.Errorf("%d files, %v", len(names), err)
	}
}
