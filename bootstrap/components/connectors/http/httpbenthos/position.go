package httpbenthos

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// ResumeOption makes the input http_client save its position.
const ResumeOption = "resume"

// readsMessage matches a template with an expression that reads the previous response.
var readsMessage = regexp.MustCompile(`\$\{![^}]*(\bthis\b|@|\b(json|content|meta|metadata)\()`)

// Pages reports whether a template of the input reads the previous response.
func Pages(template string) bool { return readsMessage.MatchString(template) }

// page is a response, from which the next request is made. It is stored as JSON.
type page struct {
	// Series is random for each start at the first page. Number counts the responses since then.
	Series   string         `json:"series"`
	Number   int            `json:"number"`
	Content  []byte         `json:"content,omitempty"`
	Metadata map[string]any `json:"metadata,omitempty"`
	done     bool
}

// position keeps in the mirror the last page up to which all are done. A later page that the next master requests again has the same
// message id, unless its content has changed. It is safe for concurrent use.
type position struct {
	memory *ports.Memory
	key    string

	mu sync.Mutex
	// last is the newest page, and open are those after the saved one. Both are guarded by mu.
	last page
	open []*page
}

// server matches the scheme and the host of a URL, which may differ between nodes.
var server = regexp.MustCompile(`^\w+://[^/]*`)

// loadPosition returns nil if the input does not page, or has no mirror. Another path, query or payload starts at the first page.
func loadPosition(options *component.Config, place native.Place) (*position, error) {
	url, payload := options.String("url"), options.String("payload")
	if place.Memory == nil || !slices.ContainsFunc(slices.AppendSeq([]string{url, payload}, maps.Values(options.Map("headers"))), Pages) {
		return nil, nil
	}
	p := &position{memory: place.Memory, key: place.Path + "/" + ports.DigestOf(server.ReplaceAllString(url, ""), payload).String()}
	if saved := p.memory.Recall(p.key); saved != "" {
		if err := json.Unmarshal([]byte(saved), &p.last); err != nil {
			return nil, fmt.Errorf("read the saved position: %w; set resume: false to start at the first page", err)
		}
	}
	return p, nil
}

// previous returns the message from which the first request is made.
func (p *position) previous() service.MessageBatch {
	return bridge.Import([]*component.Message{{Content: p.last.Content, Metadata: p.last.Metadata}})
}

// begin saves a new series before its first request.
func (p *position) begin(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last.Series != "" {
		return nil
	}
	first := page{Series: rand.Text()}
	err := p.save(ctx, &first)
	if err == nil {
		p.last = first
	}
	return err
}

// add gives the messages of a response their id, and returns their acknowledgement.
func (p *position) add(parts []*component.Message, messages service.MessageBatch) service.AckFunc {
	var contents []string
	for _, part := range parts {
		contents = append(contents, string(part.Content))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	next := &page{Series: p.last.Series, Number: p.last.Number + 1, Content: parts[0].Content, Metadata: parts[0].Metadata}
	p.last, p.open = *next, append(p.open, next)
	message.Request{ID: fmt.Sprintf("%d-%s", next.Number, ports.DigestOf(append(contents, next.Series)...))}.AttachTo(messages)
	return func(ctx context.Context, failure error) error {
		p.mu.Lock()
		defer p.mu.Unlock()
		var newest *page
		for next.done = failure == nil; len(p.open) > 0 && p.open[0].done; p.open = p.open[1:] {
			newest = p.open[0]
		}
		if newest == nil {
			return nil
		}
		return p.save(ctx, newest)
	}
}

func (p *position) save(ctx context.Context, last *page) error {
	text, err := json.Marshal(last)
	if err == nil {
		err = p.memory.Remember(ctx, p.key, string(text))
	}
	if err != nil {
		return fmt.Errorf("save the position: %w", err)
	}
	return nil
}
