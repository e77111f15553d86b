package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/internal/privatefile"
	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/bootstrap/node/recentlog"
	"github.com/understudy-ha/understudy/bootstrap/node/upgrade"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/bootstrap/role/floating"
	"github.com/understudy-ha/understudy/internal/property"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// Options are what the command line and the system give to a node, beside its configuration.
type Options struct {
	// Config says where the configuration files are, and which properties the command line sets.
	Config config.Options
	// Agents are plugins to load in addition to those that the configuration names, in the order in which their hooks run.
	Agents []Agent
	// MemoryLimit is the soft limit of this process's memory, in bytes; 0 leaves it to GOMEMLIMIT.
	MemoryLimit int64
	// Warnings are what the command line had to warn of. The node logs them, and bootstrap status shows them.
	Warnings []string

	// BuiltIn names the plugins that this program carries.
	BuiltIn []string
	Version string
	Env     func(key string) (string, bool)
	// Stdout gets the answer of Check, Stderr the log.
	Stdout, Stderr io.Writer
}

// Agent is a plugin that observes the workload, with its options.
type Agent struct{ Name, Options string }

// ConfigurationError is a fault of the configuration or the command line. Nothing has been started.
type ConfigurationError struct{ error }

func (e ConfigurationError) Unwrap() error { return e.error }

// setup is the configuration from the files and the command line, and what follows from it. Loading it starts nothing.
type setup struct {
	options Options
	cfg     *config.Config
	// adapter is the adapter file that the node starts with; nil without one.
	adapter *spec.Config
	// ownFile loads the node's own adapter file, which each activation compares with its release, and the releases that may equal it.
	ownFile spec.Loader
	// floating are the addresses of failover.floating.address.
	floating []floating.Address
	weave    profiler.Weave
	warnings []warning.Warning
	// recent keeps the warnings that the log has of workflows.
	recent recentlog.Warnings
	// releases is nil without an adapter.
	releases *releases
	// storedIn is the folder of the release that the node starts with, if that takes the place of its own files.
	storedIn string
	// leftovers are the paths of the files because of which the start passes over an edit.
	leftovers []string
	// undone are the channels whose own deployments that edit would replace.
	undone []string
	// ranLast is the release that the node ran before this start, or nil.
	ranLast *spec.Config
	// editMayBeRemedy is set if the start passes over an edit, and no file is left over. trustsEdit is set once the stored release has
	// failed its check in that case.
	editMayBeRemedy, trustsEdit bool
	// strict is set if nothing may take the place of a missing file of the adapter.
	strict bool
	// past is nil until checkUpgrade has passed.
	past   *upgrade.Record
	values replicated.Set
	// reattach are plugins that run already, under a debugger.
	reattach map[string]contract.Reattachment
	memory   memoryPlan
	// secrets are the credentials in the properties and on the command line.
	secrets redact.Secrets
}

// load reads the properties. With an error, the setup has the valid ones.
func load(options Options) (*setup, error) {
	cfg, warnings, err := config.Load(options.Config)
	memory, more := planMemory(cfg.Memory, systemMemory())
	attached, _ := options.Env(contract.EnvReattach)
	reattach, invalid := contract.ParseReattach(attached)
	warnings = slices.Concat(warning.NoEffect.Each(options.Warnings), warnings, more)
	s := &setup{options: options, cfg: cfg, warnings: warnings, memory: memory, reattach: reattach}
	s.learnSecrets()
	return s, errors.Join(err, invalid)
}

// cluster is the name under which this node's datagrams go out: by default the adapter's id, so that two installations on one network stay
// separate.
func (s *setup) cluster() string {
	if s.cfg.ClusterName != "" || s.adapter == nil {
		return s.cfg.ClusterName
	}
	return s.adapter.ID
}

// loads reports whether the configuration or the command line names a plugin.
func (s *setup) loads(plugin string) bool {
	return slices.ContainsFunc(s.plan(false), func(p *pluginProcess) bool { return p.name == plugin })
}

// elections are those of the node's plugins that are known to hold an election.
func (s *setup) elections() []string {
	return slices.DeleteFunc(append([]string{electionPlugin}, property.LeasedElections...), func(name string) bool { return !s.loads(name) })
}

func (s *setup) hasElection() bool { return len(s.elections()) > 0 }

// mayMirror reports whether the node runs the cachesync plugin, if its library has one.
func (s *setup) mayMirror() bool {
	return slices.ContainsFunc(s.plan(true), func(p *pluginProcess) bool { return p.name == mirrorPlugin })
}

// leased are those of the node's plugins that are such elections.
func leased(cfg *config.Config) []string {
	return slices.DeleteFunc(slices.Clone(cfg.Factories), func(name string) bool { return !slices.Contains(property.LeasedElections, name) })
}

// placedAll is placed for each line of an error.
func (s *setup) placedAll(err error) error {
	if err == nil {
		return nil
	}
	var faults []error
	for fault := range strings.SplitSeq(err.Error(), "\n") {
		faults = append(faults, s.placed(fault))
	}
	return errors.Join(faults...)
}

// placed puts the place of a property before a fault that begins with its key.
func (s *setup) placed(fault string) error {
	key, _, _ := strings.Cut(fault, ": ")
	if at := s.cfg.Origin(key); at != "" && at != "default" {
		fault = at + ": " + fault
	}
	return errors.New(fault)
}

// weaveFile names the weave files for people.
func (s *setup) weaveFile() string {
	var names []string
	for _, file := range s.cfg.WeaveFiles {
		if _, builtIn := profiler.BuiltInWeave(file); builtIn {
			file += " (built in)"
		}
		names = append(names, file)
	}
	return strings.Join(names, ", ")
}

// readWeaves reads the weave files. Without one everything is woven, and with a fault nothing else is to follow from it.
func (s *setup) readWeaves() error {
	s.weave = profiler.DefaultWeave()
	var all profiler.Weave
	var faults []error
	for _, file := range s.cfg.WeaveFiles {
		weave, warnings, err := readWeave(file)
		all = all.With(weave)
		s.warnings = append(s.warnings, warning.NoEffect.Each(warnings)...)
		faults = append(faults, err)
	}
	err := errors.Join(faults...)
	if err == nil && len(s.cfg.WeaveFiles) > 0 {
		s.weave = all
	}
	return err
}

func readWeave(file string) (profiler.Weave, []string, error) {
	if weave, builtIn := profiler.BuiltInWeave(file); builtIn {
		return weave, nil, nil
	}
	f, err := os.Open(file)
	if err != nil {
		return profiler.Weave{}, nil, fmt.Errorf("weave file: %w", err)
	}
	defer f.Close()
	return profiler.ParseWeave(file, f)
}

// The credentials of the properties and of the command line are hidden here, where texts leave the node. Those of the adapter file are
// hidden by its components.

// learnSecrets collects them.
func (s *setup) learnSecrets() {
	s.secrets.Also = &privatefile.Secrets
	s.secrets.Add(s.cfg.Secrets()...)
	for _, agent := range s.options.Agents {
		s.secrets.Add(redact.InProperty(agent.Options)...)
	}
}

// logger returns the log of the node and its plugins.
func (s *setup) logger(to io.Writer, attrs func() []slog.Attr) *slog.Logger {
	return slog.New(s.secrets.Handler(s.recent.Handler(newLogger(to, string(s.cfg.LogFormat), s.cfg.LogLevel, attrs).Handler())))
}

// discreetProbe hides them in the error of a health check, which becomes a reason in probes, reports and the status of other nodes.
func (s *setup) discreetProbe(probe func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error { return s.secrets.Error(probe(ctx)) }
}

// hideAll returns a copy of texts without them.
func (s *setup) hideAll(texts []string) (hidden []string) {
	for _, text := range texts {
		hidden = append(hidden, s.secrets.Hide(text))
	}
	return hidden
}

// hideInStatus hides them in the free texts of a status. Ids stay as they are, even if a password happens to be the same word.
func (s *setup) hideInStatus(status *controlv1.StatusResponse) {
	status.Reason, status.CannotLead = s.secrets.Hide(status.Reason), s.secrets.Hide(status.CannotLead)
	status.Warnings, status.StrandedFailed = s.hideAll(status.Warnings), s.secrets.Hide(status.StrandedFailed)
	for _, plugin := range status.Plugins {
		plugin.LastError = s.secrets.Hide(plugin.LastError)
	}
	if program := status.Program; program != nil && len(program.Command) > 0 {
		program.Command = append([]string{program.Command[0]}, s.hideAll(program.Command[1:])...)
		program.LastExit = s.secrets.Hide(program.LastExit)
	}
}
