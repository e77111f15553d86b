package bridge_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// rendering is a producer that calls a function.
type rendering func(ctx context.Context, parts []*component.Message) error

func (rendering) Open(context.Context) error  { return nil }
func (rendering) Close(context.Context) error { return nil }

func (r rendering) Produce(ctx context.Context, parts []*component.Message) error {
	return r(ctx, parts)
}

func TestRender(t *testing.T) {
	const template = "${! content() }/${! batch_size() }"
	spec := component.Spec{Name: "rendering", RendersTemplates: true, Options: []component.Option{{Name: "headers", Type: component.TypeTemplates}}}
	definition := component.DefineProducer(spec, func(*component.Config, component.Env) (rendering, error) {
		return func(ctx context.Context, parts []*component.Message) error {
			host := component.HostFrom(ctx)
			all, err := host.Render(template, parts, 2)
			last, failed := component.Render(ctx, "${! content() }", parts[2:])
			if got := fmt.Sprint(all, last); got != "[a/3 b/3]c" {
				t.Errorf("got %s", got)
			}
			if _, err := component.Render(ctx, "${! hostname() }", parts); !component.IsContent(err) {
				t.Errorf("a text that is not in the options: %v", err)
			}
			if _, err := host.Render(template, []*component.Message{{Origin: 3}}, 1); err == nil {
				t.Error("a part of another call is accepted")
			}
			if host.Reply(parts) == nil {
				t.Error("a reply is accepted although no sender waits")
			}
			return errors.Join(err, failed)
		}, nil
	})
	build := func(template string) (*bridge.Instance, error) {
		options, err := component.ParseYAML("headers: {a: '" + template + "'}")
		if err != nil {
			t.Fatal(err)
		}
		return bridge.Build(definition, component.Parse(spec.Options, options, ""), component.Env{Path: "here"})
	}
	if _, err := build("${! ( }"); err == nil || !strings.Contains(err.Error(), "line 1: headers:") {
		t.Errorf("a wrong template: %v", err)
	}
	instance, err := build(template)
	if err == nil {
		messages := service.MessageBatch{service.NewMessage([]byte("a")), service.NewMessage([]byte("b")), service.NewMessage([]byte("c"))}
		err = instance.Producer().Produce(t.Context(), message.NewBatch(messages))
	}
	if err != nil {
		t.Error(err)
	}
}
