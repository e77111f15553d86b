package node

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/durable"
)

// takeoversFolder is where the reports of changes of role are kept, in the data folder; keptTakeovers is how many.
const (
	takeoversFolder = "takeovers"
	keptTakeovers   = control.KeptTakeovers
	// maxTakeoverFile is far above any report.
	maxTakeoverFile = 1 << 20
)

// Takeovers keeps the reports of a node's changes of role, one file each.
type Takeovers struct{ dir string }

// TakeoversOf returns the reports of the node with this data folder, which need not run.
func TakeoversOf(dataDir string) Takeovers { return Takeovers{filepath.Join(dataDir, takeoversFolder)} }

// keep writes a report, and removes the oldest beyond keptTakeovers.
func (t Takeovers) keep(c host.Change) error {
	text, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(t.dir, 0o700); err != nil {
		return fmt.Errorf("takeover report: %w", err)
	}
	// A term is number:node; a colon is no character of a file name everywhere.
	name := strings.ReplaceAll(c.Term, ":", "-") + "-" + string(c.What)
	if c.Returned != nil { // of which there may be several in a term
		name += "-" + c.Returned.From + "-" + strconv.FormatInt(c.Time.UnixMilli(), 10)
	}
	if err := durable.WriteFile(filepath.Join(t.dir, name+".json"), append(text, '\n')); err != nil {
		return fmt.Errorf("takeover report: %w", err)
	}
	return t.prune()
}

func (t Takeovers) prune() error {
	files, err := t.files()
	if err != nil {
		return err
	}
	var faults []error
	for _, f := range files[:max(0, len(files)-keptTakeovers)] {
		if err := os.Remove(f.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			faults = append(faults, fmt.Errorf("takeover report: %w", err))
		}
	}
	return errors.Join(faults...)
}

type takeoverFile struct {
	path     string
	modified time.Time
}

// files returns the reports, the oldest first.
func (t Takeovers) files() ([]takeoverFile, error) {
	found, err := os.ReadDir(t.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("takeover reports: %w", err)
	}
	var files []takeoverFile
	for _, f := range found {
		info, err := f.Info()
		if err != nil || !info.Mode().IsRegular() || filepath.Ext(f.Name()) != ".json" {
			continue // gone meanwhile, or not ours
		}
		files = append(files, takeoverFile{filepath.Join(t.dir, f.Name()), info.ModTime()})
	}
	slices.SortStableFunc(files, func(a, b takeoverFile) int {
		return cmp.Or(a.modified.Compare(b.modified), strings.Compare(a.path, b.path))
	})
	return files, nil
}

// List reads the reports, the oldest first. A file that is none is a warning.
func (t Takeovers) List() (changes []host.Change, warnings []string, err error) {
	return t.newest(math.MaxInt)
}

// newest reads at most so many of them.
func (t Takeovers) newest(most int) (changes []host.Change, warnings []string, err error) {
	files, err := t.files()
	if err != nil {
		return nil, nil, err
	}
	for _, f := range files[max(0, len(files)-most):] {
		c, err := readTakeover(f.path)
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("%s: %v", f.path, err))
			continue
		}
		changes = append(changes, c)
	}
	slices.SortStableFunc(changes, func(a, b host.Change) int { return a.Time.Compare(b.Time) })
	return changes, warnings, nil
}

func readTakeover(path string) (c host.Change, err error) {
	file, err := os.Open(path)
	if err != nil {
		return c, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxTakeoverFile))
	if err != nil {
		return c, err
	}
	if err := json.Unmarshal(text, &c); err != nil {
		return c, fmt.Errorf("is not a takeover report: %w", err)
	}
	if c.What == "" || c.Term == "" {
		return c, errors.New("is not a takeover report")
	}
	return c, nil
}

// RoleChanges implements control.Node.
func (r *runner) RoleChanges(most int) ([]host.Change, error) {
	changes, _, err := TakeoversOf(r.setup.cfg.DataDir).newest(most)
	return changes, err
}
