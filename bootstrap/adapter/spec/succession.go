package spec

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// Succession is a workflow, and the one that reads its source in another version of the adapter file. The path of a consumer is in the ids
// of its messages and names its stored state, so a renamed workflow does not recognise what the old one has received.
type Succession struct {
	Before, After *WorkflowConfig
}

// sourceOptions identify what a consumer reads.
var sourceOptions = []string{"url", "address", "bucket", "prefix", "directory", "path", "topic", "topics", "queue", "stream", "table"}

// Successions pairs the workflows of two versions. Default ids are positions, so the settings count for more than the path.
func Successions(before, after *Config) []Succession { return pair(before, after) }

// Heirs is Successions with the workflows that get another source: they keep their id, or only their server changes.
func Heirs(before, after *Config) []Succession {
	return pair(before, after, func(s Succession) bool { return s.Before.ID == s.After.ID }, Succession.sameExceptServer)
}

// pair applies the rules of Successions, and then further ones.
func pair(before, after *Config, further ...func(Succession) bool) (all []Succession) {
	old, next := before.workflows(), after.workflows()
	for _, same := range append([]func(Succession) bool{
		func(s Succession) bool { return !s.Renamed() && s.sameSettings() }, Succession.sameSettings,
		func(s Succession) bool { return !s.Renamed() && s.sameSource() }, Succession.sameSource,
	}, further...) {
		old = slices.DeleteFunc(old, func(w *WorkflowConfig) bool {
			i := slices.IndexFunc(next, func(other *WorkflowConfig) bool { return same(Succession{Before: w, After: other}) })
			if i >= 0 {
				all = append(all, Succession{w, next[i]})
				copy(next[1:], next[:i]) // unlike slices.Delete, it moves nothing while the order is unchanged
				next = next[1:]
			}
			return i >= 0
		})
	}
	return all
}

func (c *Config) workflows() (all []*WorkflowConfig) {
	for _, channel := range c.Channels {
		for i := range channel.Workflows {
			all = append(all, &channel.Workflows[i])
		}
	}
	return all
}

// HasProgress reports whether a workflow has a position or the setting changes. c may be nil.
func (c *Config) HasProgress() bool {
	return c != nil && slices.ContainsFunc(c.workflows(), func(w *WorkflowConfig) bool {
		return w.Consumer.Changes != nil || w.HasPosition()
	})
}

// HasPosition reports whether the consumer has that option.
func (c *WorkflowConfig) HasPosition() bool { return c.consumerOption("position") != nil }

// consumerOption returns nil if the option is not set.
func (c *WorkflowConfig) consumerOption(name string) *yaml.Node {
	return valueAt(valueAt(c.Consumer.Node, c.Consumer.Type), name)
}

func (s Succession) had(option string) bool { return s.Before.consumerOption(option) != nil }

func (s Succession) changes(option string) bool {
	return Canonical(s.Before.consumerOption(option)) != Canonical(s.After.consumerOption(option))
}

func (s Succession) sameSettings() bool {
	return Equal(s.Before.Consumer.Node, s.After.Consumer.Node)
}

func (s Succession) sameSource() bool {
	return s.Before.Consumer.Type == s.After.Consumer.Type && slices.ContainsFunc(sourceOptions, s.had) && !slices.ContainsFunc(sourceOptions, s.changes)
}

func (s Succession) sameExceptServer() bool {
	options := valueAt(s.Before.Consumer.Node, s.After.Consumer.Type)
	if options == nil || Canonical(s.Before.Producer.Node) != Canonical(s.After.Producer.Node) {
		return false
	}
	for option := range slices.Chunk(options.Content, 2) {
		if name := option[0].Value; name != "url" && name != "address" && s.changes(name) {
			return false
		}
	}
	return s.changes("url") || s.changes("address")
}

// Renamed reports whether the adapter, the channel, the workflow or its consumer has another id.
func (s Succession) Renamed() bool { return s.Before.Consumer.Path != s.After.Consumer.Path }

// KeepsConsumer reports whether the consumer has the same type and path.
func (s Succession) KeepsConsumer() bool {
	return !s.Renamed() && s.Before.Consumer.Type == s.After.Consumer.Type
}

// NewIDs describes the change that gives a redelivered message another id, or returns "".
func (s Succession) NewIDs() string {
	before, after := s.Before.Consumer.Path, s.After.Consumer.Path
	switch {
	case path.Dir(before) != path.Dir(after):
		return path.Dir(before) + " is renamed to " + path.Dir(after)
	case s.Renamed():
		return before + " is renamed to " + after
	case s.had("records") && s.changes("batch"):
		return "the option batch of " + before + " changes"
	}
	return ""
}

// CheckRenames returns an error for each renamed workflow that would deliver finished files or records again, or abandon its session.
// ifRenamed returns the component.Declaration.IfRenamed of a consumer.
func CheckRenames(before, after *Config, ifRenamed func(consumer ports.Spec) string) error {
	var faults []error
	for _, s := range Successions(before, after) {
		if !s.Renamed() {
			continue
		}
		switch mode, harm := s.Before.consumerOption("after"), ifRenamed(s.Before.Consumer); {
		case mode != nil && mode.Value == "keep":
			faults = append(faults, fmt.Errorf("%s, so all finished files in its folder would be delivered again", s.NewIDs()))
		case harm != "":
			faults = append(faults, fmt.Errorf("%s, so %s", s.NewIDs(), harm))
		case s.had("records") && (s.Before.Consumer.Changes == nil || s.After.Consumer.Changes == nil):
			faults = append(faults, fmt.Errorf("%s, so a half-read file would be delivered again from its first record", s.NewIDs()))
		case s.had("topics") && !s.had("client-id") && !s.changes("client-id"):
			faults = append(faults, fmt.Errorf("%s, so the messages in its session on the broker would be lost, unless you set client-id to the "+
				"one in the log", s.NewIDs()))
		}
	}
	return errors.Join(faults...)
}
