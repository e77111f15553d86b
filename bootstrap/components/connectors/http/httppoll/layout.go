package httppoll

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/poll"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The metadata of a message.
const (
	metaID       = "http_poll_id"
	metaPosition = "http_poll_position"
)

// layout finds the items and the next page in a response. It is safe for concurrent use.
type layout struct {
	items, id, position *expression
	// next is nil if the Link header names the next page.
	next *expression
}

func newLayout(options *component.Config) layout {
	if strings.TrimSpace(options.String("items")) == "" {
		options.Errorf("items", "want an expression of Bloblang, such as this.items")
	}
	return layout{
		items: parseExpression(options, "items", "this.items"), id: parseExpression(options, "item-id", "this.id"),
		position: parseExpression(options, "position", "this.updated"), next: parseExpression(options, "next-page", "this.next"),
	}
}

// unusableError is the fault of an item without a valid id or position.
type unusableError struct {
	reason error
	// id is the id of its message, which cannot have the id and the position of the item.
	id string
}

func (e *unusableError) Error() string { return e.reason.Error() }

// read returns the items of a response, and the next page or "". variables has @position and @page. An unusable item has a Fault, and
// may have no position.
func (l layout) read(body []byte, header http.Header, variables map[string]string) (items []poll.Item, next string, err error) {
	metadata := make(map[string]string, len(header)+len(variables))
	for name, values := range header {
		metadata[strings.ToLower(name)] = strings.Join(values, ", ")
	}
	maps.Copy(metadata, variables)
	if l.next == nil {
		if next, err = nextLink(header.Values("Link")); err != nil {
			return nil, "", err
		}
	}
	if len(bytes.TrimSpace(body)) == 0 {
		return nil, next, nil
	}
	listed, err := readList(body, l.items, metadata)
	if err != nil {
		return nil, "", err
	}
	if l.next != nil {
		if next, err = l.next.text(listed.document, metadata); err != nil {
			return nil, "", err
		}
	}
	items = make([]poll.Item, len(listed.values))
	for i, value := range listed.values {
		if items[i], err = l.item(value, listed.contents[i]); err != nil {
			return nil, "", err
		}
	}
	return items, next, nil
}

func (l layout) item(value any, content []byte) (poll.Item, error) {
	version, err := encode(value) // the order of the keys may differ between two responses
	if err != nil {
		return poll.Item{}, err
	}
	item := poll.Item{Content: content, Version: version}
	var idFault, positionFault error
	if item.Key, idFault = l.id.text(value, nil); idFault == nil && item.Key == "" {
		idFault = fmt.Errorf("item-id: %s yields nothing", l.id.source)
	}
	item.Position, positionFault = l.positionOf(value)
	item.Metadata = map[string]any{metaID: item.Key, metaPosition: item.Position.String()}
	if fault := cmp.Or(idFault, positionFault); fault != nil {
		if idFault == nil {
			fault = fmt.Errorf("item %.100q: %w", item.Key, fault)
		}
		item.Key = fmt.Sprintf("unusable/%.16x", sha256.Sum256(version))
		item.Fault = component.Content(&unusableError{reason: fault, id: item.Key})
	}
	return item, nil
}

func (l layout) positionOf(value any) (poll.Value, error) {
	text, err := l.position.text(value, nil)
	if err != nil {
		return poll.Value{}, err
	}
	if text == "" {
		return poll.Value{}, fmt.Errorf("position: %s yields nothing", l.position.source)
	}
	position, err := poll.ParseValue(text)
	if err != nil {
		return poll.Value{}, fmt.Errorf("position: %w; convert another form with ts_parse or ts_parse_pattern", err)
	}
	return position, nil
}

// sample returns the first messages of a response, for "bootstrap try".
func (l layout) sample(body []byte, header http.Header, variables map[string]string, most int) (messages []*component.Delivery, note string, err error) {
	items, next, err := l.read(body, header, variables)
	if err != nil {
		return nil, "", err
	}
	for _, item := range items[:min(len(items), most)] {
		messages = append(messages, &component.Delivery{Parts: []*component.Message{{Content: item.Content, Metadata: item.Metadata}}, Fault: item.Fault})
	}
	note = "the items are those of one response, in its order"
	switch {
	case next != "":
		note += "; it names a further page"
	case l.next != nil:
		note += "; next-page finds no further page in it"
	case header != nil:
		note += "; it has no Link header for a further page"
	}
	return messages, note, nil
}
