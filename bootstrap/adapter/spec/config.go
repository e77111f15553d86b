// Package spec reads and checks the adapter file.
package spec

import (
	"errors"
	"iter"
	"slices"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
)

// Takeover determines what happens to a workflow's messages that were in flight when another node led.
type Takeover uint8

// The policies of on-takeover.
const (
	// TakeoverReplay continues after the last mirrored step. It is the default.
	TakeoverReplay Takeover = iota
	// TakeoverHold holds the messages in flight for an operator.
	TakeoverHold
	// TakeoverDrop forgets them.
	TakeoverDrop
)

var takeoverWords = []string{"replay", "hold", "drop"}

// String returns the value as it is written in the adapter file.
func (t Takeover) String() string { return takeoverWords[t] }

// Acknowledge determines when a source is acknowledged.
type Acknowledge uint8

// The words of acknowledge.
const (
	// AcknowledgeByKind, the default: early if the source cannot deliver the message again (Traits.Forgets) or only under another id
	// (Traits.ChangesIDs), another node has it (Run.Shared), and no sender waits for an answer; else late.
	AcknowledgeByKind Acknowledge = iota
	// AcknowledgeLate: after the produce.
	AcknowledgeLate
	// AcknowledgeEarly: as soon as the mirror has the message, which is replayed from there.
	AcknowledgeEarly
)

var acknowledgeWords = []string{"", "late", "early"}

// String returns the value as it is written in the adapter file, or "" for the default.
func (a Acknowledge) String() string { return acknowledgeWords[a] }

// Config is a parsed and validated adapter file. It is immutable.
type Config struct {
	// File is the name that Load was given, and FileDigest the digest of the Sources.
	File, FileDigest string
	Snapshot
	ID string
	// Tree is the adapter file with its aliases and shared definitions written out and its files of variables applied; nil if its aliases or keys are invalid.
	Tree *yaml.Node
	// Imported is set if import has written the file, and so may have merged steps.
	Imported bool
	// Sources are the adapter file and the files that it includes, as they were read.
	Sources []Source
	// Include has the patterns for the files of channels.
	Include []string
	// Resources is for the Factory, as it stands in the file; nil if there is none.
	Resources *yaml.Node
	// HTTP is for the Factory, too: the server that several consumers share.
	HTTP *yaml.Node
	// OnError takes failed messages that neither their workflow nor its channel takes; nil if there is none.
	OnError *ErrorHandler
	// Failed are the limits of the failed-message store.
	Failed   FailedConfig
	Channels []ChannelConfig
	// Warnings name the parts of the file that have no effect, and the differences of a translation.
	Warnings []warning.Warning
	// Secrets are the credentials that environment variables have put into included files, where components cannot recognize them.
	Secrets []string
	// Unbuilt is the argument of Without, and whole is then its receiver.
	Unbuilt Unbuilt
	whole   *Config
	// variables are those of the files.
	variables Variables

	shared definitions
	// allResources is nil unless Resources lacks those of a Benthos file.
	allResources *yaml.Node
}

// Snapshot ties a Config to its release. Package release completes it.
type Snapshot struct {
	// Digest identifies the release, and SharedDigest the part of it that a worker needs.
	Digest, SharedDigest string
	// GeneratedFrom is the digest of the XML that the adapter file was translated from, if it was.
	GeneratedFrom string
	// Relocate points the settings of a component, with their variables replaced, at the copies of their files. It may be nil.
	Relocate func(*yaml.Node)
	// PrivateValues are secret because of the files that they come from.
	PrivateValues []string
}

// FailedConfig bounds the failed-message store. A message that would exceed a limit is not stored, and so not
// acknowledged.
type FailedConfig struct {
	MaxMessages int
	MaxBytes    int64
	// DefaultBytes says that the file does not set MaxBytes, so a node with little memory may lower it.
	DefaultBytes bool
}

// Restart determines when a workflow is rebuilt because its consumer or producer fails, and what happens if that does not help.
type Restart struct {
	// After is how many failures in a row are too many: of a consumer to receive, or of a producer to take a message
	// that no on-error takes either, after all retries. 0: never.
	After int
	// Delay is the first pause before a restart; each later one is twice as long, up to MaxDelay. A workflow that
	// works for Window begins again with the first.
	Delay, MaxDelay time.Duration
	// Max is how many restarts there may be within Window; 0 is any number.
	Max    int
	Window time.Duration
	// GiveUp makes a workflow that has used up its restarts a failure of the adapter (Adapter.Failed), so that another node takes over.
	// Otherwise it stays stopped, and the other workflows continue.
	GiveUp bool
}

// Exceeded reports whether so many failures in a row restart the workflow.
func (r *Restart) Exceeded(failures int) bool { return r.After > 0 && failures >= r.After }

// Throttle lets Count messages be received Per time, evenly, and up to Burst at once after a lull.
type Throttle struct {
	Count, Burst int
	Per          time.Duration
}

func (t Throttle) interval() time.Duration { return t.Per / time.Duration(max(t.Count, 1)) }

// MetricsConfig keeps the figures of the last Slices slices of time.
type MetricsConfig struct {
	Slice  time.Duration
	Slices int
}

// Retry says how a failed step is tried again before an on-error gets the message.
type Retry struct {
	// Max is the maximum number of retries; 0 disables them.
	Max int
	// Explicit says that the file sets retry. Without that, and without an on-error, a step that can still succeed is tried until it
	// does.
	Explicit bool
	// Delay is the first pause; each later one is Factor times as long, up to MaxDelay. Each is up to 50 % longer or shorter at random, so
	// that workers and nodes do not retry in lockstep.
	Delay, MaxDelay time.Duration
	Factor          float64
	// Services: services are tried again, too, not only the producer.
	Services bool
	// ByProducer says that Max does not apply to the producer, which repeats its requests itself.
	ByProducer bool
	// Timeout is how long one produce may take before it counts as failed; 0 is as long as the producer wants.
	Timeout time.Duration
}

// ChannelConfig is a group of workflows that start and stop together.
type ChannelConfig struct {
	ID string
	// File is the Path of the channel's Source; "" if the channel is in the adapter file.
	File string
	// Notify names the destinations of its incidents in the properties; it is empty for the default ones.
	Notify    string
	OnError   *ErrorHandler
	Workflows []WorkflowConfig
	// Unbuilt is set if Config.Without has left out OnError.
	Unbuilt bool
}

// WorkflowConfig is one way from a consumer through services to a producer. Its id is unique in the
// adapter, because the mirror and the step events know a workflow by it.
type WorkflowConfig struct {
	ID string
	// Benthos is the Path of the Source that has the components; "" if they are written in the workflow.
	Benthos string
	// AllNodes is the setting nodes: all.
	AllNodes bool
	// Pool is how many messages may be in flight; 1 keeps their order.
	Pool int
	// Window is how many messages may be committed in groups at a time: 1 commits each message alone, and 0 leaves it to the engine.
	Window     int
	OnTakeover Takeover
	// MaxTakeovers is how many masters may crash while they have a message, without recording progress of it, before the message is put
	// on trial. 0 is any number.
	MaxTakeovers int
	// Acknowledge determines when the source is acknowledged.
	Acknowledge Acknowledge
	// Remember is how long a message-id is known after the end of its message; 0 leaves that to the mirror.
	Remember time.Duration
	// impliesRemember is set if the file does not set Remember, which then needs no mirror.
	impliesRemember bool
	// History is what is recorded of each message. The business keys are in Consumer.Track.
	History History
	// Throttle bounds how fast messages are received; the zero value does not.
	Throttle Throttle
	// Metrics are kept per slice of time; the zero value keeps none.
	Metrics MetricsConfig
	// Health has the limits by which the workflow is judged. The engine does not use them.
	Health   health.Limits
	Retry    Retry
	Restart  Restart
	Consumer ports.Spec
	Services []ServiceConfig
	Producer ports.Spec
	// OnError applies first; the channel's and then the adapter's are the fallbacks.
	OnError *ErrorHandler
	// Incomplete has the errors of a workflow whose own settings or Benthos file lack a variable. Check reports them.
	Incomplete error
	// Unbuilt is why the machine cannot build the workflow; see Config.Without.
	Unbuilt error
	written *yaml.Node
}

// ServiceConfig is a service and what the engine does after it.
type ServiceConfig struct {
	ports.Spec
	// Checkpoint waits until the standbys have what the service made of the message.
	Checkpoint bool
	// HasID says that the file gives the ID, which may still equal the default.
	HasID bool
}

// Check asks the factory about every component that has a type, and joins what it finds wrong. Nothing is built.
func Check(cfg *Config, factory ports.Factory) error { return check(cfg, factory, true) }

// CheckExcerpt is Check for an adapter with only some of its workflows. The other end of a queue may be in those that are left out.
func CheckExcerpt(cfg *Config, factory ports.Factory) error { return check(cfg, factory, false) }

func check(cfg *Config, factory ports.Factory, complete bool) error {
	var faults []error
	var doorkeepers []ports.Spec
	for _, w := range cfg.workflows() {
		if w.Unbuilt == nil {
			faults = append(faults, w.Incomplete)
		} else {
			doorkeepers = append(doorkeepers, w.Doorkeeper())
		}
	}
	// The doorkeepers come first, so that no other workflow takes their paths.
	faults = append(faults, CheckSteps(factory, slices.Values(doorkeepers)), CheckSteps(factory, cfg.Specs))
	if errors.Join(faults...) != nil {
		return errors.Join(faults...)
	}
	built := cfg.Buildable()
	faults = slices.Concat(checkStreams(built, factory), checkResponses(built, factory), checkState(built, factory), checkOrderBy(built, factory))
	if complete {
		faults = append(faults, checkQueues(cfg, factory)...)
	}
	if whole, is := factory.(interface {
		CheckTogether(iter.Seq[ports.Spec]) []error
	}); is {
		faults = append(faults, whole.CheckTogether(cfg.Specs)...)
	}
	for _, spec := range cfg.ForAllNodes().outerHandlers() {
		found, err := checkSpec(factory, spec)
		faults = append(append(faults, found...), err)
	}
	return errors.Join(faults...)
}

func checkSpec(factory ports.Factory, spec ports.Spec) (faults []error, err error) {
	defer ports.Recover("check of "+spec.Path, &err)
	return factory.Check(spec), nil
}

// Specs yields every component, in the order of the file. It leaves out those that are missing or have no type: Load has reported them.
// It also leaves out the workflows with Unbuilt.
func (c *Config) Specs(yield func(ports.Spec) bool) {
	more := true
	visit := func(marked bool, specs ...ports.Spec) {
		for _, s := range specs {
			s.Marked = marked
			more = more && (s.Node == nil || s.Type == "" || yield(s))
		}
	}
	visit(false, c.OnError.Steps()...)
	for _, channel := range c.Channels {
		visit(false, channel.OnError.Steps()...)
		for i := range channel.Workflows {
			w := &channel.Workflows[i]
			if w.Unbuilt != nil {
				continue
			}
			visit(false, w.Consumer)
			for k := range w.Services {
				visit(true, w.Services[k].Spec)
			}
			visit(true, w.Producer)
			visit(false, w.OnError.Steps()...)
		}
	}
}

// Steps returns the services and the producer.
func (c *WorkflowConfig) Steps() []ports.Spec {
	steps := make([]ports.Spec, 0, len(c.Services)+1)
	for _, s := range c.Services {
		steps = append(steps, s.Spec)
	}
	return append(steps, c.Producer)
}
