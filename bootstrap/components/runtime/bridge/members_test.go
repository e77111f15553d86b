package bridge_test

import (
	"context"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge/bridgetest"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// forwarding passes its first member the parts that it selects.
type forwarding func(parts []*component.Message) []*component.Message

func (forwarding) Open(context.Context) error  { return nil }
func (forwarding) Close(context.Context) error { return nil }

func (f forwarding) Produce(ctx context.Context, parts []*component.Message) error {
	return component.HostFrom(ctx).Members()[0].Produce(ctx, f(parts))
}

func TestMemberGetsOnlyPartsOfTheCall(t *testing.T) {
	definition := component.Definition{Spec: component.Spec{Kind: component.KindProducer, Name: "some", HasMembers: true}}
	for name, selected := range map[string]forwarding{
		"reversed":     func(parts []*component.Message) []*component.Message { return []*component.Message{parts[1], parts[0]} },
		"twice":        func(parts []*component.Message) []*component.Message { return []*component.Message{parts[0], parts[0]} },
		"nil":          func([]*component.Message) []*component.Message { return []*component.Message{nil} },
		"replaced key": func([]*component.Message) []*component.Message { return []*component.Message{{Key: "other"}} },
	} {
		batch := message.NewBatch(service.MessageBatch{service.NewMessage(nil), service.NewMessage(nil)})
		batch.SetMeta(ports.MetaMessageID, "7")
		producer := bridgetest.Build(t, bridgetest.Of(definition, selected), component.Env{}, "{}").ProducerOf([]bridge.Member{{}})
		if err := producer.Produce(t.Context(), batch); err == nil || !strings.Contains(err.Error(), "passed a member a part that is not of this call") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
