package jetstream_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/jetstream"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestConnectionTestAndBacklog(t *testing.T) {
	fixture := conformanceFixture(t, "durable: work, prefetch: 1, connect-timeout: 1m")
	build := func(options string) component.Component {
		node, err := component.ParseYAML(options)
		if err != nil {
			t.Fatal(err)
		}
		instance, err := jetstream.Components()[0].Build(node, component.Env{Path: "a/b/c/d"})
		if err != nil {
			t.Fatal(err)
		}
		return instance
	}
	for replacement, want := range map[string]string{
		"stream: OTHER":                          "stream not found",
		"stream: ORDERS, create-consumer: false": "consumer not found",
	} {
		err := component.TestConnection(t.Context(), build(strings.Replace(fixture.Options, "stream: ORDERS", replacement, 1)))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", replacement, err, want)
		}
	}

	for range 5 {
		if err := fixture.Put([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	consumer := build(fixture.Options).(*jetstream.Consumer)
	if err := consumer.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if backlog, _ := consumer.Backlog(); backlog.Messages == 4 { // one has been fetched
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("the backlog is %+v, want 4 messages", backlog)
		}
	}
	if err := consumer.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if backlog, measured := consumer.Backlog(); measured {
		t.Errorf("a closed consumer reports %+v", backlog)
	}
}
