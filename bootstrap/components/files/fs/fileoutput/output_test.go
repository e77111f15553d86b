package fileoutput_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	_ "github.com/redpanda-data/benthos/v4/public/components/io"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs/fileoutput"
	"github.com/understudy-ha/understudy/plugins/component"
)

// What is written after a file was moved or deleted is in the one that stands there now.
func TestRotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "logs", "all.csv")
	environment := service.NewEnvironment()
	if err := (native.Types{{Definition: fileoutput.Definition()}}).Register(environment, component.Env{}); err != nil {
		t.Fatal(err)
	}
	builder := environment.NewStreamBuilder()
	write, err := builder.AddProducerFunc()
	if err != nil {
		t.Fatal(err)
	}
	if err := builder.SetLoggerYAML("level: NONE"); err != nil {
		t.Fatal(err)
	}
	if err := builder.AddOutputYAML("file: {path: '" + path + "', codec: lines}"); err != nil {
		t.Fatal(err)
	}
	stream, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- stream.Run(context.Background()) }()
	say := func(text string) {
		t.Helper()
		if err := write(t.Context(), service.NewMessage([]byte(text))); err != nil {
			t.Fatal(err)
		}
	}
	has := func(name, want string) {
		t.Helper()
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v; want %q", filepath.Base(name), got, err, want)
		}
	}
	say("one")
	say("two\n")
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	<-time.After(2 * time.Millisecond) // so often the output looks
	say("three")
	has(path+".1", "one\ntwo\n")
	has(path, "three\n")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	<-time.After(2 * time.Millisecond)
	say("four")
	has(path, "four\n")
	if err := errors.Join(stream.StopWithin(10*time.Second), <-ended); err != nil {
		t.Error(err)
	}
}
