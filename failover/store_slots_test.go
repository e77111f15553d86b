package failover_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/failover/election"
)

// The formats of the versions 5 and 6.
const formatPlain, formatSlots = 4, 5

func TestOlderReleasesReadTermAndVoteOnlyBelowFormat6(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	store := openStore(t, folder)
	var disk uint64
	save := func() error {
		disk++
		return errors.Join(store.SaveTerm(7, 2), store.SaveVote(election.Vote{Node: "a", Disk: disk}))
	}
	check := func(when string, err error, readable bool) {
		t.Helper()
		term, noTerm := os.ReadFile(filepath.Join(folder, "term"))
		vote, noVote := os.ReadFile(filepath.Join(folder, "vote"))
		saved, unloaded := openStore(t, folder).Load()
		if err := errors.Join(err, noTerm, noVote, unloaded); err != nil || saved.Term != 7 || saved.Vote.Disk != disk {
			t.Fatalf("%s: loaded %+v, %v", when, saved, err)
		}
		if (string(term) == "understudy term 7 boot 2\n") != readable || json.Valid(vote) != readable {
			t.Fatalf("%s: want readable %t, have %.60q and %.60q", when, readable, term, vote)
		}
	}
	check("unknown format", save(), true)
	check("mixed cluster", errors.Join(store.SaveFormat(formatPlain), save()), true)
	check("upgraded", store.SaveFormat(formatSlots), false)
	check("saved in place", save(), false)
	store = openStore(t, folder)
	check("saved after a restart", save(), false)
	check("an older node has returned", store.SaveFormat(formatPlain), true)
	check("saved beside it", save(), true)
}

func TestDamagedSlotsOfTheVote(t *testing.T) {
	t.Parallel()
	for slots, want := range map[int][]string{1: nil, 2: {"vote"}} {
		folder := t.TempDir()
		store, path := openStore(t, folder), filepath.Join(folder, "vote")
		unsaved := errors.Join(store.SaveFormat(formatSlots), store.SaveVote(election.Vote{Node: "a", Disk: 3}))
		data, err := os.ReadFile(path)
		data = bytes.Replace(data, []byte(`"Disk":3`), []byte(`"Disk":4`), slots)
		if err := errors.Join(unsaved, err, os.WriteFile(path, data, 0o600)); err != nil {
			t.Fatal(err)
		}
		store = openStore(t, folder)
		saved, err := store.Load()
		if refused := err != nil && strings.Contains(err.Error(), "is damaged"); refused != (slots == 2) || !refused && saved.Vote.Disk != 3 {
			t.Fatalf("%d damaged slots: loaded %+v, %v", slots, saved.Vote, err)
		}
		recovery, err := store.Recover([]string{"a"})
		if err != nil || !slices.Equal(recovery.Damaged, want) {
			t.Fatalf("%d damaged slots: the recovery resets %v, %v", slots, recovery.Damaged, err)
		}
		unsaved = recovery.Save()
		if saved, err := store.Load(); unsaved != nil || err != nil || saved.Vote.Disk != 0 {
			t.Fatalf("after the recovery: %+v, %v, %v", saved.Vote, unsaved, err)
		}
	}
}
