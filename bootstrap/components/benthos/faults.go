package benthos

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The engine retries a step only if that can help. Benthos does not classify its errors, so this file classifies them by the component's
// type and the error's type or text.

// declared returns the description of a native or a wrapped component, or the zero value for any other type.
func (r *Runtime) declared(kind component.Kind, name string) component.Spec {
	for _, definition := range r.config.Native {
		if definition.Spec.Kind == kind && definition.Spec.Name == name {
			return definition.Spec
		}
	}
	found, _ := r.config.Wrapped.Find(kind, name)
	return found.Spec
}

// reach classifies whether a component can fail for a reason other than the message.
type reach uint8

const (
	// reachNothing: the component works on the content alone.
	reachNothing reach = iota
	// reachSome: some of its parts work on the content, others with something outside.
	reachSome
	// reachAll: it hands the message to a server, a file or a program.
	reachAll
)

// processorReach returns the reach of a processor.
func (r *Runtime) processorReach(node *yaml.Node) reach {
	if r.is(failsOutside)(onlyKey(node)) {
		return reachAll
	}
	if r.uses(node, "", map[string]bool{}, r.is(failsOutside)) {
		return reachSome
	}
	return reachNothing
}

// outputReach returns the reach of an output.
func (r *Runtime) outputReach(node *yaml.Node) reach {
	if r.Has(node, "reject") || r.Has(node, "reject_errored") || r.Has(node, "processors") {
		return reachSome
	}
	return reachAll
}

// contentErrorTexts occur in the errors of mappings and interpolations that fail before anything is sent.
var contentErrorTexts = []string{"failed assignment", "interpolation error", "rejecting due to failed processing"}

// classify marks a failure that the message's content has caused.
func (r reach) classify(err error) error {
	if err == nil || component.IsContent(err) || !r.isContentFault(err) {
		return err
	}
	return &component.ContentError{Err: err}
}

func (r reach) isContentFault(err error) bool {
	if r == reachNothing {
		return !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded)
	}
	text := err.Error()
	if slices.ContainsFunc(contentErrorTexts, func(words string) bool { return strings.Contains(text, words) }) {
		return true
	}
	return r == reachSome && !isExternal(err)
}

// isExternal reports whether an error is about a server, a connection, a file or a deadline.
func isExternal(err error) bool {
	var network net.Error
	var path *fs.PathError
	var external *message.ExternalError
	return errors.As(err, &external) || errors.As(err, &network) || errors.As(err, &path) ||
		errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, service.ErrNotConnected) ||
		errors.Is(err, service.ErrKeyNotFound)
}

// partErrors returns which parts of a batch an output has refused, if the output reports that. index was taken from the batch before the
// write.
func partErrors(err error, index *service.Indexer, parts int, classify func(error) error) error {
	batch, is := errors.AsType[*service.BatchError](err)
	if !is || index == nil || batch.IndexedErrors() == 0 {
		return classify(err)
	}
	failed, seen := map[int]error{}, map[int]bool{}
	batch.WalkMessagesIndexedBy(index, func(i int, _ *service.Message, err error) bool {
		if seen[i] = true; err != nil {
			failed[i] = classify(err)
		}
		return true
	})
	if len(failed) == 0 {
		return classify(err)
	}
	for i := range parts {
		if !seen[i] { // the output says nothing of this part
			failed[i] = classify(err)
		}
	}
	return &component.PartErrors{Failed: failed}
}

// asBatchError turns the failures of single parts into one failure of the whole batch.
func asBatchError(err error) error {
	some, is := errors.AsType[*component.PartErrors](err)
	if !is {
		return err
	}
	whole := errors.New(err.Error())
	for _, failure := range some.Failed {
		if !component.IsContent(failure) {
			return whole
		}
	}
	return &component.ContentError{Err: whole}
}

// Catches reports whether a processor or an output, or a component inside of it, looks at the failures that parts carry.
func (r *Runtime) Catches(node *yaml.Node) bool {
	return r.uses(node, "", map[string]bool{}, r.is(handlesFailures)) ||
		slices.ContainsFunc(r.withResources(node), asksForErrors)
}

// errorFunctions are the Bloblang functions that read the error of a part.
var errorFunctions = []string{"errored()", "error()", "error_source_name()", "error_source_label()", "error_source_path()"}

// asksForErrors reports whether a node uses one of them.
func asksForErrors(node *yaml.Node) bool {
	if node == nil {
		return false
	}
	if node.Kind == yaml.ScalarNode && slices.ContainsFunc(errorFunctions, func(call string) bool { return strings.Contains(node.Value, call) }) {
		return true
	}
	return slices.ContainsFunc(node.Content, asksForErrors)
}

// mergesParts reports whether a processor, or one inside of it, makes one part of several.
func (r *Runtime) mergesParts(node *yaml.Node) bool {
	return r.uses(node, "", map[string]bool{}, func(key string) bool { return key == "archive" || r.declared(component.KindService, key).Merges })
}
