package files

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/fencing"
	"github.com/understudy-ha/understudy/plugins/component"
)

// collectRoot is the folder, in an output folder, that has the ledger of each collecting producer.
const collectRoot = ".understudy-collect"

// The ledger keeps its newest entries until they have so many messages, records or files. That is far more than can be written but not yet
// recorded as done at a crash.
const keptMessages, keptRecords, keptFiles = 20_000, 250_000, 500

// ledger records on the storage which records are in which collected file. A file is written in three steps:
//
//  1. Its content, and its marker if there is one, are written to the ledger's folder as N-RANDOM.data and N-RANDOM.marker.
//  2. The entry N.json, with the keys of the records, is published without replacing. This commits the file.
//  3. The content and then the marker are moved to their names.
//
// N counts up, and entry N is written only after step 3 of entry N-1. So of two masters only one commits each number, and the other reads
// that entry before it tries the next. A master that finds the content of the last entry still in the folder repeats step 3. The
// recipient may take a file away at any time: nothing depends on it.
//
// The folder belongs to the cluster that writes first. Any other cluster reads it and continues in a folder of its own, so that a busy
// cluster does not trim the entries of a quiet one.
//
// It is not safe for concurrent use.
type ledger struct {
	out *output
	dir string
	// current is set if entries are those on the storage, and all their files have their names.
	current bool
	entries []*ledgerEntry
	// halted is why no further file may be written, or nil.
	halted error
	// keys has the number of the entry of each record.
	keys map[recordKey]uint64
}

type recordKey [16]byte

func keyOf(key string) recordKey {
	sum := sha256.Sum256([]byte(key))
	return recordKey(sum[:len(recordKey{})])
}

type ledgerEntry struct {
	number uint64
	// Cluster has written the entry.
	Cluster fencing.Cluster `json:"cluster,omitempty"`
	// Staged is the name of the content in the ledger's folder, without .data. Name is its path below the output folder.
	Staged string `json:"staged"`
	Name   string `json:"name"`
	// Marker is the suffix of the marker, or "".
	Marker  string `json:"marker,omitempty"`
	Replace bool   `json:"replace,omitempty"`
	// ID is that of the first message.
	ID       string `json:"id"`
	Messages int    `json:"messages"`
	// Since is the number of the first entry with a record of one of these messages. A message is repeated as a whole, so that entry is
	// kept as long as this one.
	Since uint64 `json:"since"`
	// Keys are the recordKeys, one after the other.
	Keys []byte `json:"keys"`
}

// errOvertaken is the error for an entry whose number another master has committed.
var errOvertaken = errors.New("another master has written a file")

func newLedger(out *output, root string) *ledger {
	return &ledger{out: out, dir: join(root, digest(out.config.Path)[:16]), keys: map[recordKey]uint64{}}
}

func (l *ledger) has(key recordKey) bool {
	_, found := l.keys[key]
	return found
}

func (l *ledger) last() uint64 {
	if len(l.entries) == 0 {
		return 0
	}
	return l.entries[len(l.entries)-1].number
}

func (l *ledger) entryName(number uint64) string {
	return join(l.dir, fmt.Sprintf("%012d.json", number))
}

// update reads the entries that this process does not have, and completes the last one.
func (l *ledger) update(ctx context.Context, term component.Term) error {
	if l.current || l.halted != nil {
		return l.halted
	}
	if l.out.fence != nil {
		if _, err := l.out.fence.enter(ctx, term); err != nil {
			return err
		}
	}
	var found []Entry
	err := inFolder(ctx, l.out.storage, l.dir, func() (err error) {
		found, err = list(ctx, l.out.storage, l.dir)
		return err
	})
	if err != nil {
		return fmt.Errorf("collect: %w", err)
	}
	slices.SortFunc(found, func(a, b Entry) int { return cmp.Compare(a.Name, b.Name) })
	for _, file := range found {
		if number, err := strconv.ParseUint(strings.TrimSuffix(file.Name, ".json"), 10, 64); err == nil && number > l.last() {
			if err := l.read(ctx, number); err != nil {
				return err
			}
		}
	}
	if len(l.entries) > 0 {
		if err := l.complete(ctx, term, l.entries[len(l.entries)-1]); err != nil {
			return err
		}
	}
	for _, file := range found { // content whose number went to another entry can never be committed
		prefix, _, staged := strings.Cut(file.Name, "-")
		if number, err := strconv.ParseUint(prefix, 10, 64); staged && err == nil && number <= l.last() {
			_ = remove(ctx, l.out.storage, join(l.dir, file.Name)) // or the next master does
		}
	}
	if own := fencing.ClusterOf(ctx); !l.owner().MayBe(own) {
		l.dir, l.entries = l.dir+"-"+string(own), nil // the keys stay: the owner may be this cluster under an earlier identity
		return l.update(ctx, term)
	}
	l.current = true
	return nil
}

// owner returns the last cluster that an entry names.
func (l *ledger) owner() (owner fencing.Cluster) {
	for _, entry := range l.entries {
		owner = cmp.Or(entry.Cluster, owner)
	}
	return owner
}

// checkLast returns errOvertaken if another cluster has written so many files that it has removed the last entry that this process has. The
// next number would be free, but no master would complete that entry after a crash.
func (l *ledger) checkLast(ctx context.Context, term component.Term) error {
	before := l.entryName(l.last())
	if found, err := exists(ctx, l.out.storage, before); found || err != nil {
		return err
	}
	l.current = false
	if err := l.update(ctx, term); err != nil || l.entryName(l.last()) == before {
		return err
	}
	l.current = false
	return errOvertaken
}

func (l *ledger) read(ctx context.Context, number uint64) error {
	name, entry := l.entryName(number), &ledgerEntry{number: number}
	text, err := readNote(ctx, l.out.storage, name)
	if err != nil {
		return fmt.Errorf("collect: %w", err)
	}
	if json.Unmarshal(text, entry) != nil || len(entry.Keys)%len(recordKey{}) != 0 || checkElement(entry.Staged) != nil ||
		(&ProducerConfig{Subfolders: true}).checkName(entry.Name+entry.Marker) != nil {
		return fmt.Errorf("collect: %s is damaged: remove it, and check the last file for records that are written twice", name)
	}
	l.add(entry)
	return nil
}

func (l *ledger) add(entry *ledgerEntry) {
	l.entries = append(l.entries, entry)
	for key := range slices.Chunk(entry.Keys, len(recordKey{})) {
		l.keys[recordKey(key)] = entry.number
	}
}

// commit writes a file. entry describes its records, and first is the first of them. The ledger must be current.
func (l *ledger) commit(ctx context.Context, entry *ledgerEntry, first *component.Message, content *component.Stream) error {
	config, storage, name := l.out.config, l.out.storage, entry.Name
	entry.number, entry.Marker, entry.Replace, entry.ID = l.last()+1, config.Marker, config.IfExists == ExistsReplace, first.ID
	entry.Staged, entry.Cluster = fmt.Sprintf("%012d-%s", entry.number, RandomName()), fencing.ClusterOf(ctx)
	if !entry.Replace {
		taken, err := exists(ctx, storage, join(l.out.dir, name))
		if !taken && err == nil {
			taken, err = l.out.hasMarker(ctx, join(l.out.dir, name))
		}
		switch {
		case err != nil:
			return err
		case taken && config.IfExists == ExistsWait:
			return fmt.Errorf("%s or its marker already exists; %w", join(l.out.dir, name), errOccupied)
		case taken:
			entry.Name = secondName(name, entry.Staged)
		}
	}
	text, err := json.Marshal(entry)
	if err != nil {
		return err
	}
	l.current = false
	staged := join(l.dir, entry.Staged)
	err = write(ctx, storage, staged+".data", content, false)
	if err == nil && entry.Marker != "" {
		err = write(ctx, storage, staged+".marker", streamOf(), false)
	}
	if err == nil {
		err = l.out.sync(staged)
	}
	if err != nil {
		_ = remove(ctx, storage, staged+".data") // it would fill a full disk with each attempt
		return err
	}
	err = l.out.put(ctx, first.Term, l.entryName(entry.number), streamOf(text), false)
	switch upload, is := errors.AsType[*uploadError](err); {
	case is && upload.vanished:
		l.halted = fmt.Errorf("collect: the server removes uploads at once, so the partner may have the records in %s.data. "+
			"Nothing more is sent until the workflow is restarted; such a server needs rename: false, without collect", staged)
		return l.halted
	case errors.Is(err, fs.ErrExist):
		return errOvertaken
	case err != nil:
		return err
	}
	l.add(entry)
	if err := l.complete(ctx, first.Term, entry); err != nil {
		return err
	}
	l.current = true
	l.trim(ctx)
	return nil
}

// complete moves the content and the marker of a committed entry to their names, unless that has been done.
func (l *ledger) complete(ctx context.Context, term component.Term, entry *ledgerEntry) error {
	if err := l.out.sync(l.entryName(entry.number)); err != nil {
		return err
	}
	staged, name := join(l.dir, entry.Staged), join(l.out.dir, entry.Name)
	second := join(l.out.dir, secondName(entry.Name, entry.Staged))
	moved, err := l.release(ctx, entry, staged+".data", name, entry.Replace)
	switch {
	case errors.Is(err, fs.ErrExist) && l.out.config.IfExists == ExistsWait:
		return fmt.Errorf("%s already exists; %w", name, errOccupied)
	case errors.Is(err, fs.ErrExist):
		name = second
		moved, err = l.release(ctx, entry, staged+".data", name, false)
	}
	if err != nil {
		return err
	}
	if moved && l.out.config.Written != nil {
		l.out.config.Written(&component.Message{ID: entry.ID, Term: term}, name)
	}
	if err := l.out.sync(name); entry.Marker == "" || err != nil {
		return unless(err, fs.ErrNotExist) // the recipient has removed the subfolder
	}
	if !moved {
		switch found, err := exists(ctx, l.out.storage, second); {
		case err != nil:
			return err
		case found:
			name = second
		}
	}
	if _, err := l.release(ctx, entry, staged+".marker", name+entry.Marker, true); err != nil {
		return fmt.Errorf("write the marker: %w", err)
	}
	return unless(l.out.sync(name), fs.ErrNotExist)
}

// release moves a staged file to its name, and reports whether it was still there.
func (l *ledger) release(ctx context.Context, entry *ledgerEntry, staged, name string, replace bool) (bool, error) {
	file, err := l.out.storage.Stat(ctx, staged)
	if err == nil {
		if err = l.out.move(ctx, file, name, replace, true); err != nil {
			return false, fmt.Errorf("publish a collected file: %w; if the server never accepts the name %q, move %s to another one", err, name, staged)
		}
		return true, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = l.confirmMoved(ctx, entry, staged)
	}
	return false, err
}

// confirmMoved checks that a staged file is really gone. An unmounted share lacks the whole folder, and FTP has the same reply for a
// missing file and a locked one.
func (l *ledger) confirmMoved(ctx context.Context, entry *ledgerEntry, staged string) error {
	found, err := list(ctx, l.out.storage, l.dir)
	has := func(name string) bool {
		return slices.ContainsFunc(found, func(file Entry) bool { return join(l.dir, file.Name) == name })
	}
	switch committed := l.entryName(entry.number); {
	case err != nil:
		return fmt.Errorf("collect: %w", err)
	case has(staged):
		return fmt.Errorf("collect: %s is listed, but cannot be accessed now", staged)
	case !has(committed):
		return fmt.Errorf("collect: %s: %w", committed, fs.ErrNotExist)
	}
	return nil
}

// trim removes the oldest entries.
func (l *ledger) trim(ctx context.Context) {
	keep, messages, records, since := 0, 0, 0, l.last()
	for _, entry := range slices.Backward(l.entries) {
		if keep >= 2 && (messages >= keptMessages || records >= keptRecords || keep >= keptFiles) {
			break
		}
		keep, messages, records = keep+1, messages+entry.Messages, records+len(entry.Keys)/len(recordKey{})
		since = min(since, entry.Since)
	}
	for len(l.entries) > keep && l.entries[0].number < since && remove(ctx, l.out.storage, l.entryName(l.entries[0].number)) == nil {
		for key := range slices.Chunk(l.entries[0].Keys, len(recordKey{})) {
			delete(l.keys, recordKey(key))
		}
		l.entries = slices.Delete(l.entries, 0, 1)
	}
}
