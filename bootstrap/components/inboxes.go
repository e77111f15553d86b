package components

import (
	"iter"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/profiler"
)

// Inboxes returns the input folders of the fs consumers. They stay usable after the factory is closed.
func (f *Factory) Inboxes(specs iter.Seq[ports.Spec]) (inboxes []*fs.Inbox) {
	for spec := range specs {
		if spec.Kind != profiler.KindConsumer {
			continue
		}
		if config, faults := f.read(spec); len(faults) == 0 && config.instance != nil {
			if consumer, is := config.instance.Component.(*fs.Consumer); is {
				inboxes = append(inboxes, consumer.Inbox())
			}
		}
	}
	return inboxes
}
