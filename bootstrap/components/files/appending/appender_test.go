package appending

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

// target is a file to which each append comes from a new master.
type target struct {
	*os.File
	t *testing.T
	// between is appended by another process just before the next write.
	between string
}

func newTarget(t *testing.T) *target {
	file, err := os.OpenFile(filepath.Join(t.TempDir(), "out"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	f := &target{File: file, t: t}
	f.must(err)
	t.Cleanup(func() { _ = file.Close() })
	return f
}

func (f *target) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *target) Write(text []byte) (int, error) {
	f.foreign(f.between)
	f.between = ""
	return f.File.Write(text)
}

func (f *target) foreign(text string) {
	_, err := f.WriteString(text)
	f.must(err)
}

// append takes parts as key=content.
func (f *target) append(texts ...string) {
	var parts []Part
	for _, text := range texts {
		key, content, _ := strings.Cut(text, "=")
		parts = append(parts, NewPart(f.t.Context(), &component.Message{Key: key, Content: []byte(content), PossibleDuplicate: true}, f.Name()))
	}
	config := Config{Template: f.Name(), Separator: "\n", Track: true, Separate: true, Logger: slog.New(slog.DiscardHandler)}
	_, err := New(config).Append(f.t.Context(), f, parts)
	f.must(err)
}

func (f *target) cut(size int) { f.must(os.Truncate(f.Name(), int64(size))) }

func (f *target) expect(want string) {
	f.t.Helper()
	got, err := os.ReadFile(f.Name())
	if f.must(err); string(got) != want {
		f.t.Errorf("the file has %.80q, want %.80q", got, want)
	}
}

func TestCrashAtEveryByte(t *testing.T) {
	const want = "same\nsame\n\nlast\n"
	parts := []string{"a=same", "b=same", "c=", "d=last"}
	for size := range len(want) + 1 {
		for split := 1; split < len(parts); split++ {
			f := newTarget(t)
			f.append(parts...)
			f.cut(size)
			f.append(parts[:split]...)
			f.append(parts[split:]...)
			f.append(parts...)
			f.expect(want)
		}
	}
}

func TestOtherWriters(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*target)
		want      string
	}{
		"after the group":     {func(f *target) { f.foreign("x\n") }, "one\ntwo\nx\n"},
		"in its place":        {func(f *target) { f.cut(0); f.foreign("111\n222\n333\n") }, "111\n222\n333\none\ntwo\n"},
		"after half a line":   {func(f *target) { f.cut(6); f.foreign("x\n") }, "one\ntwx\ntwo\n"},
		"with half a line":    {func(f *target) { f.cut(4); f.foreign("x") }, "one\nx\ntwo\n"},
		"with equal messages": {func(f *target) { f.cut(0); f.append("y=one", "z=two") }, "one\ntwo\none\ntwo\n"},
		"just before a write": {func(f *target) { f.cut(0); f.between = "x\n"; f.append("a=one", "b=two") }, "x\none\ntwo\n"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTarget(t)
			f.append("a=one", "b=two")
			c.meanwhile(f)
			f.append("a=one", "b=two")
			f.expect(c.want)
		})
	}
}

func TestIndexKeepsTheLatestParts(t *testing.T) {
	f, parts := newTarget(t), make([]string, 2*keptSize/recordSize)
	for i := range parts {
		parts[i] = strconv.Itoa(i) + "=x"
	}
	f.append(parts...)
	f.append(parts[len(parts)/2], parts[len(parts)-1])
	f.expect(strings.Repeat("x\n", len(parts)))
	info, err := os.Stat(filepath.Join(filepath.Dir(f.Name()), New(Config{Template: f.Name()}).indexName))
	if f.must(err); info.Size() != keptSize {
		t.Errorf("the index has %d bytes", info.Size())
	}
}

type gatedHost struct {
	component.Host
	leads func() error
}

func (h gatedHost) Leads() error { return h.leads() }

// The next master appends while the old one waits for its write to the index.
func TestTakeoverDuringTheWriteToTheIndex(t *testing.T) {
	f, deposed := newTarget(t), errors.New("deposed")
	old := New(Config{Template: filepath.Join("other-mount", "out"), Separator: "\n", Track: true})
	var gate error
	ctx := component.WithHost(t.Context(), gatedHost{component.HostFrom(t.Context()), func() error {
		answer := gate
		if gate == nil {
			f.append("a=1", "b=2")
			gate = deposed
		}
		return answer
	}})
	if _, err := old.Append(ctx, f, []Part{NewPart(ctx, &component.Message{Key: "a", Content: []byte("1")}, f.Name())}); !errors.Is(err, deposed) {
		t.Errorf("the old master got %v", err)
	}
	f.append("a=1", "b=2")
	f.expect("1\n2\n")
}
