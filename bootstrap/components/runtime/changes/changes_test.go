package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists/baseline"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/plugins/component"
)

func settingsOf(t *testing.T, key string) *Settings {
	t.Helper()
	query, err := exact.Parse("root.value = " + key)
	if err != nil {
		t.Fatal(err)
	}
	return &Settings{Workflow: "w", Key: query, MaxRemoved: baseline.MaxRemoved{Sends: true, Count: 1}, Log: slog.New(slog.DiscardHandler)}
}

// listOf has items that are separated by spaces.
func listOf(items *string) *List {
	return &List{Read: func(_ context.Context, visit func(*Item) error) (err error) {
		for item := range strings.FieldsSeq(*items) {
			err = cmp.Or(err, visit(&Item{Content: []byte(item)}))
		}
		return err
	}}
}

func TestWhatCountsAsAChange(t *testing.T) {
	for _, c := range []struct{ key, before, after, want string }{
		{"this.k", `{"k":1,"a":1.50,"b":{"c":2}}`, `{"b":{"d":null,"c":2},"a":1.5,"k":1,"e":"","f":[]}`, ""},
		{"this.k", `{"k":1}`, `{"k":1,"a":0}`, `changed {"k":1,"a":0}`},
		{"this.k", `{"k":1,"a":10}`, `{"k":1,"a":100}`, `changed {"k":1,"a":100}`},
		{"this.k", `{"k":1,"a":[null,1]}`, `{"k":1,"a":[1,null]}`, `changed {"k":1,"a":[1,null]}`},
		{"this.k", `{"k":1,"a":9007199254740992}`, `{"k":1,"a":9007199254740993}`, `changed {"k":1,"a":9007199254740993}`},
		{"this.k", `{"k":9007199254740992} {"k":9007199254740993}`, `{"k":9007199254740992}`, `removed {"key":9007199254740993}`},
		{"this.k", `{"k":"7"} {"k":"007"}`, `{"k":"7"}`, `removed {"key":"007"}`},
		{"[this.k, this.v]", `{"k":1,"v":""} {"k":1,"v":"x"}`, `{"k":1,"v":"x"}`, `removed {"key":["1",""]}`},
		{"this.k", `{"k":1} {"k":2}`, `{"k":1} {"k":`, ""},
		{`content().string().slice(0, 1)`, "a1 b1", "a1 b2", "changed b2"},
	} {
		messages, _, err := settingsOf(t, c.key).Try(t.Context(), listOf(&c.before), listOf(&c.after), 10)
		got := ""
		for _, d := range messages {
			got += d.Parts[0].Meta(lists.MetaKind) + " " + string(d.Parts[0].Content)
		}
		if got != c.want || err != nil {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
	}
}

func TestStoredDigestsStayValid(t *testing.T) {
	got := appendValue(nil, map[string]any{"b": []any{true, json.Number("1.10")}, "a": "x"})
	if want := "f\x01a{t\x01x}f\x01b{[n\x04true][n\x031.1]}"; string(got) != want {
		t.Errorf("the digest is made of %q, want %q", got, want)
	}
}

type oneWorkflow struct{ noEngine }

func (oneWorkflow) Identities() map[string]baseline.Identity {
	return map[string]baseline.Identity{"w": {Source: "s"}}
}

type hourly struct{}

func (hourly) Next(after time.Time) time.Time { return after.Truncate(time.Hour).Add(time.Hour) }

func TestAPollerThatIsStoppedInAList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set, items, began := lists.New(oneWorkflow{}), "1 2", time.Now()
		ctx := ports.WithCall(t.Context(), func(c *ports.Call) { c.Lists = set })
		p := &Poller{Settings: settingsOf(t, "this"), List: *listOf(&items), Schedule: hourly{}}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		expect := func(want string, failure error) {
			t.Helper()
			d, err := p.Receive(ctx)
			must(err)
			if got := fmt.Sprintf("%s %t %s", d.Parts[0].Content, d.Redelivered, time.Since(began)); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			must(d.Settle(ctx, failure))
		}
		must(p.Open(ctx))
		expect("1 false 1h0m0s", nil)
		must(errors.Join(p.Close(ctx), p.Open(ctx)))
		expect("2 false 1h0m0s", component.ErrHandover)
		expect("2 false 1h0m1s", nil)
		items = "1 2 3"
		expect("3 false 2h0m0s", nil)
		must(set.Apply(ctx, "w", lists.Order{Resend: true}))
		expect("1 true 2h0m0s", nil)
		must(p.Close(ctx))
	})
}
