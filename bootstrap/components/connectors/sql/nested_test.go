package sql_test

import (
	"fmt"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/profiler"
)

// Two writing services in one step, behind a switch: each writes every part once, also equal ones, and a repeat gets the first results.
func TestServicesInsideSwitchAndBranch(t *testing.T) {
	each(t, func(t *testing.T, s *server, query func(string) string) {
		query("drop table if exists nested")
		query("create table nested (id serial primary key, n integer)")
		write := fmt.Sprintf("{sql: {url: %q, %s, values: [this.n], result: row}}", s.url, s.statement("insert into nested (n) values ($1) returning n"))
		var document yaml.Node
		must(t, yaml.Unmarshal(fmt.Appendf(nil, `switch: [{check: 'this.n > 0', processors: [
 {branch: {request_map: 'root.n = this.n * 10', processors: [%s, %[1]s], result_map: 'root.booked = this.n'}}]}]`, write), &document))
		for range 2 {
			factory, err := components.New(components.Options{})
			must(t, err)
			step, err := factory.Service(ports.Spec{Kind: profiler.KindService, ID: "it", Path: "a/c/w/it", Type: "switch", Node: document.Content[0]})
			must(t, err)
			made, err := step.Process(ports.Attempt{MessageID: "nested", Step: "it"}.In(t.Context()), batch("nested", "", `{"n":0}`, `{"n":1}`, `{"n":1}`))
			must(t, err)
			must(t, made[0].Err())
			own, err := message.Own(made[0])
			must(t, err)
			if got, _ := own.Contents(); fmt.Sprintf("%s", got) != `[{"n":0} {"booked":10,"n":1} {"booked":10,"n":1}]` {
				t.Errorf("got %s", got)
			}
			must(t, step.Close(t.Context()))
			must(t, factory.Close(t.Context()))
			if got := query("select count(*) from nested where n = 10"); got != "4" {
				t.Errorf("%s rows, want 4", got)
			}
		}
	})
}
