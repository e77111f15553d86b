// Package replicated has the two ways in which nodes share state other than messages. A [Value] is small, and travels in the mirror. Stores
// that must work without a master, or must not delay commits, exchange their content in [Rounds].
package replicated

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/internal/wait"
)

// Memo is the copy of a value in the mirror. A component.Host is the memo of its consumer.
type Memo interface {
	// LoadState returns "" if the mirror has no copy.
	LoadState(ctx context.Context) (string, error)
	// SaveState returns when the standbys have the text. It does nothing where the node cannot write the mirror.
	SaveState(ctx context.Context, text string) error
}

// Source is where a copy comes from.
type Source string

// The sources, as a log names them.
const (
	FromFile   Source = "the file of this node"
	FromMirror Source = "the mirror"
)

// Value keeps some state of its owner in a file, for restarts and backups, and in a memo, for takeovers.
//
// The file is read first, so that the mirror has the last word. It is also written first, so that it has what a master could no longer
// commit. A failure of one copy does not keep the other from being written, and a failed save is repeated until Stop.
//
// It is safe for concurrent use, if Encode and Merge are. The fields must not change after the first call.
type Value struct {
	// File is "" and Memo is nil if there is no such copy.
	File string
	Memo Memo
	// Set puts the file into the backups of the node. It may be nil.
	Set *Set
	// Line is set if the file has the text as a line, also if that is empty. Otherwise there is no file for an empty text.
	Line bool
	// Encode returns the state, or "" if there is none.
	Encode func() string
	// Merge decodes a copy, and joins it with the state.
	Merge func(text string, from Source) error
	// Report gets the first failure of each series of saves in the background. It may be nil.
	Report func(error)

	setUp sync.Once
	saver *saver
	// writingMemo keeps the writes of the memo in their order. It is a lock that a context can interrupt, because a mirror may block.
	writingMemo chan struct{}
	filing      sync.Mutex
	text        string // guarded by filing; the last result of Encode
	filed       string // guarded by filing; the content of File
}

// Load merges both copies. It skips a standby's copy of the memo, which may have what the master has removed since.
func (v *Value) Load(ctx context.Context) error {
	f := v.Set.file(v.File)
	f.mu.Lock()
	isCopy := f.isCopy
	f.mu.Unlock()
	if isCopy && v.Memo != nil {
		if text, _ := v.Memo.LoadState(ctx); text != "" { // otherwise LoadMemo reports the error
			return v.LoadMemo(ctx)
		}
	}
	return errors.Join(v.LoadFile(), v.LoadMemo(ctx))
}

// LoadFile merges the file, if it exists.
func (v *Value) LoadFile() error {
	v.filing.Lock()
	defer v.filing.Unlock()
	v.Set.file(v.File) // it belongs into a backup even if it never changes
	content, err := os.ReadFile(v.File)
	if v.filed = string(content); v.File == "" || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	text := v.filed
	if v.Line {
		text = strings.TrimSpace(text)
	}
	if err := v.Merge(text, FromFile); err != nil {
		return fmt.Errorf("%s: %w", v.File, err)
	}
	return nil
}

// LoadMemo merges the memo, if it exists.
func (v *Value) LoadMemo(ctx context.Context) error {
	_, err := v.mergeMemo(ctx)
	return err
}

// mergeMemo returns the text of the memo, also if that cannot be merged.
func (v *Value) mergeMemo(ctx context.Context) (string, error) {
	if v.Memo == nil {
		return "", nil
	}
	text, err := v.Memo.LoadState(ctx)
	if err == nil && text != "" {
		err = v.Merge(text, FromMirror)
	}
	if err != nil {
		return text, fmt.Errorf("%s: %w", FromMirror, err)
	}
	return text, nil
}

func (v *Value) prepare() {
	v.setUp.Do(func() {
		v.writingMemo = make(chan struct{}, 1)
		v.saver = &saver{report: v.report, save: func(ctx context.Context) (time.Duration, error) {
			err := v.save(ctx)
			return timeFor(v.encoded()), err
		}}
	})
}

func (v *Value) report(err error) {
	if v.Report != nil {
		v.Report(err)
	}
}

// Save writes the copies that differ from the state. After an error it continues in the background.
func (v *Value) Save(ctx context.Context) error {
	err := v.save(ctx)
	if err != nil {
		v.SaveSoon()
	}
	return err
}

// SaveSoon saves in the background. It does not block, and calls that follow each other closely share one save.
func (v *Value) SaveSoon() {
	v.prepare()
	v.saver.request()
}

// Stop ends the saves in the background, so that the next owner of the copies is their only writer. Save then makes a single attempt.
func (v *Value) Stop() {
	v.prepare()
	v.saver.stop()
}

func (v *Value) save(ctx context.Context) error {
	return errors.Join(v.SaveFile(), v.saveMemo(ctx, func(string) bool { return true }))
}

// saveMemo writes the memo if its text differs from the state, and mayReplace accepts that text.
func (v *Value) saveMemo(ctx context.Context, mayReplace func(mirrored string) bool) error {
	if v.Memo == nil {
		return nil
	}
	if err := v.lockMemo(ctx); err != nil {
		return err
	}
	defer func() { <-v.writingMemo }()
	text := v.encoded()
	if mirrored, err := v.Memo.LoadState(ctx); err == nil && (mirrored == text || !mayReplace(mirrored)) {
		return nil
	}
	return v.Memo.SaveState(ctx, text)
}

// lockMemo takes a free lock even if ctx has ended: the memo may need no write.
func (v *Value) lockMemo(ctx context.Context) error {
	v.prepare()
	select {
	case v.writingMemo <- struct{}{}:
		return nil
	default:
	}
	select {
	case v.writingMemo <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (v *Value) encoded() string {
	v.filing.Lock()
	defer v.filing.Unlock()
	return v.text
}

// SaveFile makes one attempt to write the file.
func (v *Value) SaveFile() error {
	v.filing.Lock()
	defer v.filing.Unlock()
	v.text = v.Encode()
	content := v.text
	if v.Line {
		content += "\n"
	}
	if v.File == "" || content == v.filed {
		return nil
	}
	f := v.Set.file(v.File)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := write(v.File, content); err != nil {
		return err
	}
	v.filed, f.isCopy = content, false
	return nil
}

func write(path, content string) error {
	if content == "" {
		return os.RemoveAll(path)
	}
	if err := durable.MkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	return durable.WriteFile(path, []byte(content))
}

// saveRate is the most bytes of a value that are written in a second in the background.
const saveRate = 1 << 20

func timeFor(text string) time.Duration { return time.Duration(len(text)) * time.Second / saveRate }

// Follow merges the memo and saves the result at intervals, until ctx ends. That gives a standby its file, and repeats failed writes.
//
// It replaces only a text that it has merged: a standby can receive a newer one and be promoted while it writes the file.
func (v *Value) Follow(ctx context.Context, interval time.Duration) {
	for pause, failing := time.Duration(0), false; wait.Sleep(ctx, pause); pause = interval {
		merged, err := v.mergeMemo(ctx)
		err = errors.Join(err, v.SaveFile(), v.saveMemo(ctx, func(mirrored string) bool { return mirrored == merged }))
		if err != nil && !failing && ctx.Err() == nil {
			v.report(err)
		}
		failing = err != nil
	}
}
