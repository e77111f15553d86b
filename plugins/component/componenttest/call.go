package componenttest

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/plugins/component"
)

// call is the Host of one call of a service or a producer.
type call struct {
	*node
	// given are the parts as the node has them.
	given    []*component.Message
	response atomic.Pointer[component.Response]
}

func (c *call) in(ctx context.Context) context.Context { return component.WithHost(ctx, c) }

func (c *call) Respond(response component.Response) { c.response.CompareAndSwap(nil, &response) }

func (c *call) Render(template string, parts []*component.Message, n int) (texts []string, err error) {
	if c.Fixture.Render == nil {
		return c.Standalone.Render(template, parts, n)
	}
	own, err := origins(c.given, parts[:n])
	for _, part := range own {
		texts = append(texts, c.Fixture.Render(template, part))
	}
	return texts, err
}

// origins returns those among the given parts that some parts are, or were derived from.
func origins(given, parts []*component.Message) (own []*component.Message, err error) {
	for _, part := range parts {
		at := slices.IndexFunc(given, func(from *component.Message) bool { return from.Origin == part.Origin })
		if at < 0 {
			return nil, violationError("the component has passed the host a part that is not of this call")
		}
		own = append(own, given[at])
	}
	return own, nil
}

// checkResponse compares the response of a successful call with the fixture's.
func (c *call) checkResponse() error {
	got := c.response.Load()
	switch {
	case !c.spec.Responds && got != nil:
		return violationError("the component responds, but its Spec does not have Responds")
	case !c.spec.Responds:
		return nil
	}
	want := c.Response(c.given[0].Content)
	if got == nil || got.Status != want.Status || !maps.Equal(got.Headers, want.Headers) || !bytes.Equal(got.Content, want.Content) {
		return violationError(fmt.Sprintf("the response is %+v, want %+v", got, want))
	}
	c.senders.add(c.given[0].Content)
	return nil
}

// senders are the receiver of a producer that responds. They record the content of each message that has got its response.
type senders struct {
	mu       sync.Mutex
	answered [][]byte
}

func (s *senders) add(content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answered = append(s.answered, content)
}

func (s *senders) received() ([][]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.answered), nil
}
