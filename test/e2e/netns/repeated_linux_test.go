package netns_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// marking is holding with files that are called after whether they may be repeats, and that the producer cannot recognise.
var marking = strings.Replace(holding, "producer: {fs: {directory: out, journal: data/journal.log}}",
	`retry: {max: 1000, delay: 100ms, factor: 1}
          producer: {fs: {directory: out, if-exists: replace, name: '${! meta("possible-duplicate").or("first") }_${! meta("fs_name") }'}}`, 1)

// TestPartitionRepeatIsMarked: a master that is cut off is producing what the others' master has taken over and works on. When
// they hear each other again the winner learns that a receiver may have the messages, and marks what it produces.
func TestPartitionRepeatIsMarked(t *testing.T) {
	s, release := layOutHolding(t, marking)
	old := s.settled()
	both := feedTo(t, old, "held-both")
	s.awaitMirrored(old, len(both), false)

	s.net.cut(old.ID)
	next := s.leads(s.others(old))
	s.eventually(next.ID+" has taken the messages up", saidTimes(next, len(both), "a message in flight is resumed"))
	// Its receiver does not answer, and nobody knows what it has got.
	if err := os.Remove(filepath.Join(old.Dir, "out")); err != nil {
		t.Fatal(err)
	}
	release(old)
	s.eventually(old.ID+" is producing each of them", func() error {
		producing := map[any]bool{}
		for _, line := range old.Log.Lines(0) {
			if line.Msg == "the produce failed, trying again" {
				producing[line.Attrs["message-id"]] = true
			}
		}
		if len(producing) < len(both) {
			return fmt.Errorf("%d of %d", len(producing), len(both))
		}
		return nil
	})

	s.net.mend(old.ID)
	s.eventually(next.ID+" knows of each", func() error {
		known := messagesIn(next, "a returning node was producing messages that are in flight here, too: they are possible duplicates")
		if known < float64(len(both)) {
			return fmt.Errorf("%v of %d", known, len(both))
		}
		return nil
	})
	release(s.others(old)...)
	s.eventually("they are produced, each with a mark", func() error {
		files, err := os.ReadDir(filepath.Join(next.Dir, "out"))
		if err != nil {
			return err
		}
		var names []string
		for _, file := range files {
			if !file.IsDir() { // that is where the producer writes first
				names = append(names, file.Name())
			}
		}
		for _, name := range both {
			if !strings.Contains(strings.Join(names, " "), "true_"+name) {
				return fmt.Errorf("%s is not among %v", name, names)
			}
		}
		if len(names) != len(both) {
			return fmt.Errorf("there are %v", names)
		}
		return nil
	})
	if err := s.Stop(s.within()); err != nil {
		t.Error(err)
	}
}
