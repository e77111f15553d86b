package worker

import (
	"fmt"
	"maps"
	"net/url"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Credentials says how far the credentials of a sender travel: no further than the last step that reads them. The zero value is that of a
// workflow without a sender.
type Credentials struct {
	// readFrom[i] has the names that service i or any later step reads; its last element is for the producer. All elements include
	// readOnError, the names that the on-errors and the consumer's answer read.
	readFrom    []map[string]bool
	readOnError map[string]bool
	// readBy has the names that each step reads, by its id.
	readBy map[string]map[string]bool
	// reading decides which values of a request identify its sender.
	reading ports.Reading
}

// Inspect returns the Credentials and the flow.Policy.Public of a workflow with a sender. A step is public if it and every step before it
// are self-contained, so that its errors contain nothing but what the sender has sent.
func Inspect(inspector ports.Factory, cfg *spec.WorkflowConfig, onErrors []ports.Spec, policy *flow.Policy) (c Credentials, public map[string]bool) {
	c.readOnError, public = map[string]bool{}, map[string]bool{}
	c.readBy = map[string]map[string]bool{}
	for _, step := range append(onErrors, cfg.Consumer) {
		maps.Copy(c.readOnError, inspector.Inspect(step).Names)
	}
	var steps []ports.Spec
	for _, s := range cfg.Services {
		steps = append(steps, s.Spec)
	}
	selfContained := true
	for _, step := range append(steps, cfg.Producer) {
		found := inspector.Inspect(step)
		selfContained = selfContained && found.SelfContained
		public[step.ID], c.readBy[step.ID] = selfContained, found.Names
		c.readFrom = append(c.readFrom, maps.Clone(c.readOnError))
		for _, names := range c.readFrom {
			maps.Copy(names, found.Names)
		}
	}
	read := maps.Clone(c.readFrom[0])
	if policy.Hooked { // an agent may check a login in any header
		read[ports.SomeMetadata], read[ports.AnyMetadata] = true, true
	}
	c.reading = ports.NewReading(read, policy.Source.Answered)
	return c, public
}

// dropUnread removes the credentials that no step from this index on reads, and reports whether there were any.
func (c *Credentials) dropUnread(step int, batches ...ports.Batch) (dropped bool) {
	if c.readFrom == nil {
		return false
	}
	for _, b := range batches {
		dropped = b.DropCredentials(c.readFrom[step]) || dropped
	}
	return dropped
}

// checkCredentials fails if a step would read one of these names, and the message was stored without that credential.
func (t *task) checkCredentials(read map[string]bool, batches ...ports.Batch) error {
	if t.whole().record == nil || len(read) == 0 {
		return nil
	}
	for _, b := range batches {
		marks, _ := url.ParseQuery(b.Meta(payload.MetaCredentials))
		for name := range marks {
			if read[strings.ToLower(name)] && marks.Get(name) == "" && b.Meta(name) == "" {
				return component.Content(fmt.Errorf("the step reads %s, a credential of the sender, which was not stored; "+
					"add it to metadata.properties of the failed message and retry", name))
			}
		}
	}
	return nil
}
