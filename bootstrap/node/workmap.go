package node

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/management"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// mapKey identifies a part of the map. owner is the workflow of a part that no other workflow shares.
type mapKey struct{ kind, typ, name, label, server, owner string }

// mapBuilder makes the map of the work.
type mapBuilder struct {
	out     *controlv1.ShowMapResponse
	indexes map[mapKey]uint32
	// linked has the indexes at the two ends of each link.
	linked map[[2]uint32]bool
}

// mapOf returns how the workflows of an adapter file connect sources, queues and receivers.
func mapOf(cfg *spec.Config, factory *components.Factory) *controlv1.ShowMapResponse {
	b := mapBuilder{out: &controlv1.ShowMapResponse{}, indexes: map[mapKey]uint32{}, linked: map[[2]uint32]bool{}}
	for _, channel := range cfg.Channels {
		for i := range channel.Workflows {
			w := &channel.Workflows[i]
			workflow := b.part(mapKey{kind: management.PartWorkflow, name: w.ID})
			for _, place := range factory.Places(w.Consumer) {
				b.link(&controlv1.MapLink{From: b.place(management.PartSource, place, w.ID), To: workflow})
			}
			receivers := factory.Places(w.Producer)
			for _, place := range receivers {
				b.link(&controlv1.MapLink{From: workflow, To: b.place(management.PartReceiver, place, w.ID), Branch: len(receivers) > 1})
			}
			if handler := cmp.Or(w.OnError, channel.OnError, cfg.OnError); handler.HasProducer() {
				for _, place := range factory.Places(handler.Spec) {
					b.link(&controlv1.MapLink{From: workflow, To: b.place(management.PartReceiver, place, w.ID), OnError: true})
				}
			}
		}
	}
	return b.out
}

func (b mapBuilder) place(kind string, p components.Place, workflow string) uint32 {
	if p.IsQueue {
		return b.part(mapKey{kind: management.PartQueue, name: p.Name})
	}
	key := mapKey{kind: kind, typ: p.Type, name: p.Name, label: p.Label, server: p.Server}
	if kind != management.PartReceiver || p.Name == "" {
		key.owner = workflow
	}
	return b.part(key)
}

func (b mapBuilder) part(key mapKey) uint32 {
	if _, known := b.indexes[key]; !known {
		b.indexes[key] = uint32(len(b.out.Parts))
		b.out.Parts = append(b.out.Parts, &controlv1.MapPart{
			Kind: key.kind, Type: control.Text(key.typ), Name: control.Text(key.name), Label: control.Text(key.label), Server: control.Text(key.server),
		})
	}
	return b.indexes[key]
}

func (b mapBuilder) link(l *controlv1.MapLink) {
	if ends := [2]uint32{l.From, l.To}; !b.linked[ends] {
		b.linked[ends], b.out.Links = true, append(b.out.Links, l)
	}
}

func (d describer) Map(*controlv1.ShowMapRequest) (*controlv1.ShowMapResponse, error) {
	return proto.CloneOf(d.assembly.sources.Load().workMap()), nil
}
