package fileoutput_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs/fileoutput"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge/bridgetest"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

func batch(parts ...string) ports.Batch {
	var messages service.MessageBatch
	for _, part := range parts {
		messages = append(messages, service.NewMessage([]byte(part)))
	}
	return message.NewBatch(messages)
}

func build(t *testing.T, dir, options string) *bridge.Instance {
	t.Helper()
	return bridgetest.Build(t, fileoutput.Definition(), component.Env{Dir: dir}, options)
}

// A part whose path cannot be made out fails by itself, and for good.
func TestProducer(t *testing.T) {
	dir := t.TempDir()
	p := build(t, dir, `{path: '${! json("to").not_empty() }.txt', codec: lines}`).Producer()
	err := p.Produce(t.Context(), batch(`{"to":"a"}`, `{"to":""}`, `{"to":"b"}`, `{"to":"a","n":2}`))
	parts, named := err.(*component.PartErrors) //nolint:errorlint // the engine gets it as it is
	if !named || len(parts.Failed) != 1 || !component.IsContent(parts.Failed[1]) {
		t.Errorf("%v; want the second part to fail for its content", err)
	}
	if err := p.Close(t.Context()); err != nil {
		t.Error(err)
	}
	for name, want := range map[string]string{"a.txt": "{\"to\":\"a\"}\n{\"to\":\"a\",\"n\":2}\n", "b.txt": "{\"to\":\"b\"}\n"} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
	}
}

// A line for which the disk has no room leaves no half of itself, and no later line passes it.
func TestFullDisk(t *testing.T) {
	dir := t.TempDir()
	instance := build(t, dir, "{path: all.txt}")
	fileoutput.FillDiskOnce(instance.Component)
	p := instance.Producer()
	lines := batch("first", "second")
	if err := p.Produce(t.Context(), lines); !errors.Is(err, syscall.ENOSPC) {
		t.Error(err)
	}
	if err := errors.Join(p.Produce(t.Context(), lines), p.Close(t.Context())); err != nil {
		t.Error(err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "all.txt")); err != nil || string(got) != "first\nsecond\n" {
		t.Errorf("%q, %v", got, err)
	}
}
