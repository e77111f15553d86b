package reply_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/reply"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/plugins/component/componenttest"
)

func init() { componenttest.ServeIfPlugin(reply.Components()[0], producerWithSenders()) }

func TestServiceConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the suite starts processes")
	}
	componenttest.Run(t, reply.Components()[0], func(*testing.T) componenttest.Fixture {
		return componenttest.Fixture{
			Options: "{status: 202, headers: {X-State: accepted}, body: ok}",
			Result:  func(content []byte) [][]byte { return [][]byte{content} },
		}
	})
}

func TestProducerConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("the suite starts processes")
	}
	componenttest.Run(t, producerWithSenders(), func(t *testing.T) componenttest.Fixture {
		dir := t.TempDir()
		return componenttest.Fixture{
			Options: `{headers: {X-Content: '${! content() }'}}`, Dir: dir, Bad: []byte("a header with a\nline break"),
			Sample: func(n int) []byte { return fmt.Appendf(nil, "sample %d \xff é", n) },
			Received: func() (contents [][]byte, err error) {
				files, err := filepath.Glob(filepath.Join(dir, "*"))
				for _, file := range files {
					content, failed := os.ReadFile(file)
					contents, err = append(contents, content), errors.Join(err, failed)
				}
				return contents, err
			},
		}
	})
}

// producerWithSenders returns the producer with a sender for each part, which saves its response in Env.Dir. The suite needs a receiver
// that gets every part, and neither its host nor that of a plugin is a component.Responder.
func producerWithSenders() component.Definition {
	definition := reply.Components()[1]
	build := definition.New
	definition.New = func(options *component.Config, env component.Env) (component.Component, error) {
		built, err := build(options, env)
		producer, _ := built.(component.Producer)
		return senders{Producer: producer, dir: env.Dir}, err
	}
	return definition
}

type senders struct {
	component.Producer
	dir string
}

func (s senders) Produce(ctx context.Context, parts []*component.Message) error {
	return component.InTurn(parts, func(part *component.Message) error {
		host := &senderHost{}
		if err := s.Producer.Produce(component.WithHost(ctx, host), []*component.Message{part}); err != nil {
			return err
		}
		// Over gRPC a cancelled call may still run while the suite reads the folder, so a file appears only when it is complete.
		partial := filepath.Join(filepath.Dir(s.dir), rand.Text())
		return errors.Join(os.WriteFile(partial, host.response.Content, 0o600), os.Rename(partial, filepath.Join(s.dir, filepath.Base(partial))))
	})
}

// senderHost keeps the response, and renders every template as the content.
type senderHost struct {
	component.Standalone
	response component.Response
}

func (h *senderHost) Respond(response component.Response) { h.response = response }

func (*senderHost) Render(_ string, parts []*component.Message, _ int) ([]string, error) {
	return []string{string(parts[0].Content)}, nil
}
