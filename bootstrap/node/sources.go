package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// sources is what the node warns about in the consumers of one adapter file.
type sources struct {
	config *spec.Config
	// factory may be closed. Later factories take over its analysis of the workflows that have not changed.
	factory *components.Factory
	// schedules has an entry for each workflow, which is nil if its consumer works continuously.
	schedules map[string]component.Schedule
	// addresses are those that the consumers listen on.
	addresses []string
	// workMap makes the map at the first call. The result is read-only.
	workMap func() *controlv1.ShowMapResponse
	// volatile warns of acknowledged messages and of state that are only in memory.
	volatile []warning.Warning
	// clashes are the consumers that can take the same file.
	clashes []components.Clash
	// inboxes belong to the goroutine of watchInboxes, which publishes a warning in stranded for each one with waiting files.
	inboxes  []*fs.Inbox
	stranded atomic.Pointer[[]string]
}

// surveySources replaces the sources by those of an adapter file.
func (s *assembly) surveySources(cfg *spec.Config, factory *components.Factory) {
	volatile := slices.DeleteFunc([]string{s.volatileWarning(cfg.Buildable(), factory), s.stateWarning(cfg, factory)}, func(w string) bool { return w == "" })
	if s.hasElection() {
		factory.Needs(s.ownPart(cfg).Specs) // the probes and the next deployment take them from the findings
	}
	s.sources.Store(&sources{
		config: cfg, factory: factory, clashes: s.clashesOf(cfg, factory),
		addresses: factory.Addresses(s.ownPart(cfg).Specs), workMap: sync.OnceValue(func() *controlv1.ShowMapResponse { return mapOf(cfg, factory) }),
		schedules: schedulesOf(cfg, factory), volatile: warning.VolatileMirror.Each(volatile), inboxes: factory.Inboxes(s.ownPart(cfg).Specs),
	})
}

// sourceWarnings returns the current warnings about the sources.
func (s *assembly) sourceWarnings() (warnings []string) {
	current := s.sources.Load()
	if current == nil {
		return nil
	}
	warnings = warning.Texts(slices.Concat(current.volatile, clashWarnings(current.clashes)))
	if stranded := current.stranded.Load(); stranded != nil {
		warnings = append(warnings, *stranded...)
	}
	return warnings
}

func (s *assembly) volatileWarning(cfg *spec.Config, factory *components.Factory) string {
	if s.mirrorsDurably() {
		return ""
	}
	mirrored := s.mayMirror()
	var early []string
	for _, channel := range cfg.Channels {
		for i := range channel.Workflows {
			w := &channel.Workflows[i]
			// By default a source is acknowledged early only while a standby is in sync.
			if ack := w.Acknowledgement(factory.Traits, w.OnError, channel.OnError, cfg.OnError); ack.Always || ack.AfterResponse || mirrored && ack.Early {
				early = append(early, w.ID)
			}
		}
	}
	if len(early) == 0 {
		return ""
	}
	if !mirrored {
		return fmt.Sprintf("acknowledge: early without a mirror (workflow %s): acknowledged messages are in memory only, and are lost if this node "+
			"crashes; set acknowledge: late, or use an election with its mirror", someOf(early))
	}
	return fmt.Sprintf("cachesync.store=memory with early acknowledgement (workflow %s): acknowledged messages are in memory only, and are lost if "+
		"all nodes stop or lose power; set cachesync.store=disk, or acknowledge: late", someOf(early))
}

// someOf lists the first few names.
func someOf(names []string) string {
	const most = 3
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

// inboxInterval is the time between two listings of a standby's input folders.
const inboxInterval = 2 * time.Second

// watchInboxes looks for files in the input folders while this node is the standby of a master, until ctx ends. The caller must not wait
// for it, because a listing can block for as long as a network share is unreachable.
func (r *runner) watchInboxes(ctx context.Context) {
	ticker := time.NewTicker(inboxInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		current := r.assembly.sources.Load()
		if current == nil {
			return
		}
		var warnings []string
		role := r.node.Load().Role()
		standby := role.Role == contract.RoleStandby && role.MasterID != ""
		for _, inbox := range current.inboxes {
			var files []string
			if standby {
				files = inbox.Stranded() //nolint:contextcheck // a local listing cannot be cancelled
			}
			if inbox.Report(standby, len(files) > 0); len(files) > 0 {
				warnings = append(warnings, control.Text(fmt.Sprintf("%s%s, in %s: %s; only the master consumes files, so unless it shares "+
					"this folder, move them to %s", control.StrandedFiles, r.nodeID, inbox.Directory(), someOf(files), role.MasterID)))
			}
		}
		current.stranded.Store(&warnings)
	}
}
