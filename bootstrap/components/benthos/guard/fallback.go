package guard

import (
	"context"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// failoverName is the processor that removes the values from the error which Benthos's fallback passes to a later branch. It wraps the
// branch's first processor, so that the others keep their paths.
const failoverName = "understudy_failover"

// withFailovers returns the branches of a fallback with that processor in all but the first.
func withFailovers(branches *yaml.Node) *yaml.Node {
	for i := 1; i < len(branches.Content); i++ {
		branch := branches.Content[i]
		list := &yaml.Node{Kind: yaml.SequenceNode, Line: branch.Line, Content: []*yaml.Node{mapping("noop", mapping())}}
		if own := document.Value(branch, "processors"); own != nil && len(own.Content) > 0 {
			list.Content = slices.Clone(own.Content)
		}
		list.Content[0] = mapping(failoverName, mapping(guardedField, list.Content[0]))
		branches.Content[i] = withValue(branch, "processors", list)
	}
	return branches
}

func registerFailover(environment *service.Environment) error {
	spec := service.NewConfigSpec().Field(service.NewProcessorField(guardedField))
	return environment.RegisterBatchProcessor(failoverName, spec, func(parsed *service.ParsedConfig, _ *service.Resources) (service.BatchProcessor, error) {
		first, err := parsed.FieldProcessor(guardedField)
		return failover{first}, err
	})
}

type failover struct{ *service.OwnedProcessor }

// ProcessBatch implements service.BatchProcessor.
func (f failover) ProcessBatch(ctx context.Context, batch service.MessageBatch) ([]service.MessageBatch, error) {
	parts := make(service.MessageBatch, len(batch))
	for i, part := range batch {
		parts[i] = message.WithoutFallbackValues(part)
	}
	return f.OwnedProcessor.ProcessBatch(ctx, parts)
}
