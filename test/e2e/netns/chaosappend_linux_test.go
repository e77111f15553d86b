package netns_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// The fs producer in append mode cannot recognise a repeat. It writes to one of two files, so that what is marked as a possible
// duplicate can be told from what is not.
const (
	appendPlain  = "lines-plain.log"
	appendMarked = "lines-true.log"
)

// line is what the adapter of TestChaos makes of a message in append mode.
type line struct{ Name, ID string }

// readAppended reads the lines of the files in dir, in the form of what a receiver has got. When each was written, and by whom,
// is in the journals; a line that a crash has kept out of them came right after the one before it. halves counts the messages
// that end in their middle.
func readAppended(dir string, writes []cluster.Write) (receipts []receipt, halves int, err error) {
	for _, file := range []string{appendPlain, appendMarked} {
		content, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, 0, err
		}
		noted := map[string][]cluster.Write{}
		for _, w := range writes {
			if filepath.Base(w.File) == file {
				noted[w.MessageID] = append(noted[w.MessageID], w)
			}
		}
		var last time.Time
		for text := range bytes.Lines(content) {
			// The next message follows on a half one without a line feed between them.
			if start := bytes.LastIndex(text, []byte(`{"id":`)); start > 0 {
				text, halves = text[start:], halves+1
			}
			var l line
			if err := json.Unmarshal(text, &l); err != nil {
				halves++ // nothing came after it
				continue
			}
			r := receipt{name: l.Name, id: l.ID, marked: file == appendMarked, at: last.Add(1)}
			if of := noted[l.ID]; len(of) > 0 {
				r.at, r.term, r.node = of[0].Time(), of[0].Term, of[0].Node
				noted[l.ID] = of[1:]
			}
			last = r.at
			receipts = append(receipts, r)
		}
	}
	slices.SortStableFunc(receipts, func(a, b receipt) int { return a.at.Compare(b.at) })
	return receipts, halves, nil
}

// countAppended counts the messages of the flow in append mode as countSunk does those of the HTTP receiver.
func (c *chaos) countAppended() (concerned []string) {
	c.t.Helper()
	writes, err := c.JournalsAt("appended.log").Next()
	if err != nil {
		c.t.Error(err)
	}
	slices.SortStableFunc(writes, func(a, b cluster.Write) int { return int(a.TimeUnixNano - b.TimeUnixNano) })
	receipts, halves, err := readAppended(c.appended, writes)
	if err != nil {
		c.t.Error(err)
	}
	c.appendReceipts = receipts
	s := countSunk(c.appendWant, receipts, c.ordeals)
	c.t.Logf("append: %v, cut short by a crash=%d", s, halves)
	for _, fault := range s.faults {
		c.t.Errorf("append: %s", fault)
	}
	return s.concerned
}

// TestAppendedCounted: what TestChaos makes of the files of a producer in append mode.
func TestAppendedCounted(t *testing.T) {
	dir := t.TempDir()
	for file, content := range map[string]string{
		appendPlain:  `{"id":"1","name":"a"}` + "\n" + `{"id":"2","na` + `{"id":"3","name":"c"}` + "\n" + `{"id":"1","name":"a"}` + "\n" + `{"id":"4","name":"d"}` + "\n",
		appendMarked: `{"id":"2","name":"b"}` + "\n" + `{"id":"4"`,
	} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write := func(second int64, id, file, node string) cluster.Write {
		return cluster.Write{TimeUnixNano: second * 1e9, MessageID: id, File: filepath.Join("/out", file), Term: "1:" + node, Node: node}
	}
	got, halves, err := readAppended(dir, []cluster.Write{
		write(1, "1", appendPlain, "a"), write(3, "3", appendPlain, "a"), write(4, "2", appendMarked, "b"), write(5, "4", appendPlain, "b"),
	})
	if err != nil || halves != 2 {
		t.Errorf("%d halves, %v", halves, err)
	}
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	want := []receipt{
		{name: "a", id: "1", term: "1:a", node: "a", at: at(1)},
		{name: "c", id: "3", term: "1:a", node: "a", at: at(3)},
		{name: "a", id: "1", at: at(3).Add(1)}, // its writer died before it could note it
		{name: "b", id: "2", term: "1:b", node: "b", marked: true, at: at(4)},
		{name: "d", id: "4", term: "1:b", node: "b", at: at(5)},
	}
	if !slices.EqualFunc(got, want, func(a, b receipt) bool { same := a.at.Equal(b.at); a.at = b.at; return same && a == b }) {
		t.Errorf("got %+v", got)
	}
}
