package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config/release"
)

// reloaded is a version that a reload has replaced. Below level 0.4, reload --previous restores its files of variables too. They have
// passwords, so they are kept in memory only; a rollback stores the other values that it has changed.
type reloaded struct {
	digest    string
	variables []spec.Source
	// amended is its release.State.Amended.
	amended bool
}

func variablesOf(l *release.Loaded) []spec.Source {
	return slices.DeleteFunc(slices.Clone(l.Config.Sources[1:]), func(s spec.Source) bool { return !s.Variables() || s.Path == spec.SystemFile })
}

// version returns the one that runs.
func (r *releases) version() reloaded {
	return reloaded{r.running.Config.Digest, variablesOf(r.running), r.state.Load().Amended}
}

func sameVariables(a, b []spec.Source) bool {
	return slices.EqualFunc(a, b, func(a, b spec.Source) bool { return slices.Equal(a.Text, b.Text) })
}

// beforeReload returns what reload --previous changes to.
func (r *releases) beforeReload(force bool) (*release.Loaded, error) {
	if len(r.replaced) == 0 {
		return r.previous(force)
	}
	last, state := r.replaced[len(r.replaced)-1], r.state.Load()
	if state.Amended && !force && last.digest != state.Current.Digest {
		return nil, errAmended
	}
	return r.load(last.digest, last.variables...)
}

// noteReload follows the commit of a reload, which has cleared replaced. earlier is what it had, and before the version that ran.
func (r *releases) noteReload(earlier []reloaded, before reloaded, back bool) error {
	switch now := r.version(); {
	case !r.running.Config.Compatibility.Legacy().RollbackRestoresVariables, back && len(earlier) == 0:
	case back:
		err := r.noteOldVariables(now)
		state := *r.state.Load()
		r.replaced, state.Amended = earlier[:len(earlier)-1], earlier[len(earlier)-1].amended
		r.state.Store(&state) // not on disk, because a restart forgets the replaced versions
		return err
	case now.digest == before.digest && sameVariables(now.variables, before.variables):
		r.replaced = earlier
	default:
		r.replaced = slices.Concat(earlier[max(0, len(earlier)-release.Kept+2):], []reloaded{before})
	}
	return nil
}

// noteOldVariables records for the next start how the variables in use differ from the files.
func (r *releases) noteOldVariables(now reloaded) error {
	fromFiles, _ := r.load(now.digest) // the next start reports the error
	differ := fromFiles == nil || !sameVariables(variablesOf(fromFiles), now.variables)
	if r.oldVariables.Store(differ); fromFiles == nil || !differ {
		return nil
	}
	state := *r.state.Load()
	state.Variables = release.RollBackVariables(r.running.Config, fromFiles.Config)
	return r.save(state)
}

// resumeRollback gives the release at a start the variables that a rollback has restored, unless the node's files have changed since.
func (r *releases) resumeRollback(state *release.State) error {
	if state.Variables != nil && state.Variables.Rejected != r.running.Config.FileDigest {
		state.Variables = nil
	}
	if state.Variables == nil || state.Variables.Values == nil && !state.Variables.BlocksStart {
		return nil
	}
	if state.Variables.Values == nil {
		var files []string
		for _, s := range variablesOf(r.running) {
			files = append(files, s.Path)
		}
		return fmt.Errorf("%s: reload --previous has rejected these variables, and the earlier ones include credentials, which are not stored; "+
			"correct the file, or add a comment to it to confirm its values", strings.Join(files, ", "))
	}
	restored, err := r.setup.parse(r.running.Release, state.Variables.Files(r.running.Config)...)
	if err != nil {
		return err
	}
	r.running = restored
	return r.store.Unpack(restored)
}
