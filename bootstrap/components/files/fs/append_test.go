package fs_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/internal/durable"
)

// Two masters can append at once while a partition lasts, so what one of them takes back must not be the other's.
func TestTakeBackLeavesWhatOthersAppended(t *testing.T) {
	path := filepath.Join(t.TempDir(), "all")
	open := func() *os.File {
		file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		must(t, err)
		t.Cleanup(func() { _ = file.Close() })
		return file
	}
	ours, theirs := open(), open()
	write := func(file *os.File, text string) {
		t.Helper()
		_, err := file.WriteString(text)
		must(t, err)
	}
	expect := func(want string) {
		t.Helper()
		got, err := os.ReadFile(path)
		must(t, err)
		if string(got) != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	write(theirs, "one\n")
	write(ours, "ha")
	must(t, durable.TakeBack(ours, 2))
	expect("one\n")
	write(ours, "ha")
	write(theirs, "two\n")
	if err := durable.TakeBack(ours, 2); err == nil || !strings.Contains(err.Error(), "2 bytes of a message that is not whole stay at offset 4") {
		t.Errorf("taken back: %v", err)
	}
	expect("one\nhatwo\n")
}

// A master that was killed while it appended leaves a half message; the next one, which is the same again, must not be a part of it.
func TestAppendBehindAHalfMessage(t *testing.T) {
	dir := t.TempDir()
	config := namedAs(t, dir, "all")
	config.IfExists = files.ExistsAppend
	write(t, join(dir, "all"), "one\ntw")
	producer := openProducer(t, config)
	must(t, producer.Produce(t.Context(), outgoing("2", "1:a", "two")))
	must(t, producer.Produce(t.Context(), outgoing("3", "1:a", "three")))
	if got := read(t, join(dir, "all")); got != "one\ntw\ntwo\nthree\n" {
		t.Errorf("%q", got)
	}
	// Another one has led meanwhile, and died.
	must(t, producer.Close(t.Context()))
	write(t, join(dir, "all"), "fo")
	must(t, producer.Open(t.Context()))
	must(t, producer.Produce(t.Context(), outgoing("4", "3:a", "four")))
	if got := read(t, join(dir, "all")); got != "fo\nfour\n" {
		t.Errorf("%q", got)
	}
}
