package kafka

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/understudy-ha/understudy/plugins/component"
)

// AddHook makes the clients of a producer that is not open yet call a hook.
func AddHook(instance component.Component, hook kgo.Hook) {
	p, _ := instance.(*producer)
	p.options = append(p.options, kgo.WithHooks(hook))
}
