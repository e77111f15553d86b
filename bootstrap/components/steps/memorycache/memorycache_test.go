package memorycache_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/steps/memorycache"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
)

func init() { componenttest.ServeIfPlugin(memorycache.Components()...) }

func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the suite starts processes")
	}
	componenttest.Run(t, memorycache.Components()[0], func(*testing.T) componenttest.Fixture {
		return componenttest.Fixture{
			Options:  "{name: c, operation: set, key: k}",
			Evaluate: func(*component.Message) map[string][]any { return map[string][]any{"key": {"k"}} },
			Result:   func(content []byte) [][]byte { return [][]byte{content} },
		}
	})
}

// call runs a new service on one part, and returns its content or its error.
func call(t *testing.T, env component.Env, term uint64, options, key, content string) string {
	t.Helper()
	node, err := component.ParseYAML("{name: c, key: k, operation: " + options + "}")
	if err != nil {
		t.Fatal(err)
	}
	instance, err := memorycache.Components()[0].Build(node, env)
	if err != nil {
		return err.Error()
	}
	part := component.NewMessage([]byte(content))
	part.Term, part.Evaluated = component.Term{Number: term}, map[string]component.Evaluation{"key": {Values: []any{key}}}
	if _, err := instance.(component.Service).Process(t.Context(), []*component.Message{part}); err != nil {
		t.Fatal(err)
	}
	if part.Err != nil {
		return fmt.Sprint(part.Err)
	}
	return string(part.Content)
}

func TestOperations(t *testing.T) {
	// A step is "options|key|content|result", a duration, or "takeover".
	for name, steps := range map[string][]string{
		"set, replace, delete": {"set|a|1|1", "set|a|2|2", "get|a||2", "exists|a||true", "delete|a|x|x", "exists|a||false", "get|a||has no key"},
		"later term":           {"set|a|1|1", "takeover", "exists|a||false"},
		"ttl":                  {"set, ttl: 3s|a|1|1", "2s", "get|a||1", "1s", "exists|a||false"},
		"idle":                 {"set, idle: 3s|a|1|1", "2s", "exists|a||true", "2s", "get|a||1", "3s", "exists|a||false"},
		"least recently used":  {"set|a|1|1", "set|b|2|2", "get|a||1", "set, max-entries: 2|c|3|3", "exists|b||false", "get|a||1"},
		"replaced when full":   {"set|a|1|1", "set|b|2|2", "set, max-entries: 2|b|3|3", "get|a||1"},
		"size":                 {"set, ttl: 1s|a|1|1", "set, max-size: 300|b|2|raise max-size", "1m", "set, max-size: 300|b|2|2"},
		"Latin-1":              {"set|a|ü|ü", "get, charset: iso-8859-1|a||\xfc", "set|a|€|€", "get, charset: iso-8859-1|a||ISO-8859-1 lacks"},
		"not text":             {"set, charset: utf-8|a|\xfc|not UTF-8", "set|a|\xfc|\xfc", "get|a||\xfc"},
		"option of another":    {"get, ttl: 1s|a||not an option"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				env, term := component.Env{Process: &component.Scope{}}, uint64(1)
				for _, step := range steps {
					f := strings.Split(step, "|")
					if pause, err := time.ParseDuration(step); err == nil {
						time.Sleep(pause)
					} else if step == "takeover" {
						term++
					} else if got := call(t, env, term, f[0], f[1], f[2]); got != f[3] && (!strings.Contains(f[3], " ") || !strings.Contains(got, f[3])) {
						t.Errorf("%s: got %q", step, got)
					}
				}
			})
		})
	}
}
