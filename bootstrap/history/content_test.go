package history

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// stepWith records a step with one content.
func stepWith(t ports.Trail, step string, kind ports.ContentKind, text string, err error) {
	content := ports.Content{Kind: kind, Total: 1}
	content.Add(0, []byte(text), false)
	t.Add(ports.Event{Kind: ports.EventStarted, Step: step})
	t.KeepContent(content)
	t.Add(ports.Event{Kind: ports.EventService, Step: step, Err: err})
}

func shownContents(t *testing.T, h *History, steps bool) (contents []*historyv1.Content) {
	t.Helper()
	shown, _, err := h.Show(t.Context(), &historyv1.ShowHistoryRequest{MessageId: orderID(1), Steps: steps})
	must(t, err)
	for _, e := range shown.Events {
		contents = append(contents, e.Contents...)
	}
	return contents
}

func TestContentIsCopiedAndErased(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	a, b := n.start("a"), n.start("b")
	stepWith(receive(a, 1, "orders"), "lookup", ports.ContentOutput, "Smith hunter2", nil)
	if got := shownContents(t, b, true); len(got) != 1 || string(got[0].Parts[0].Content) != "Smith ***" {
		t.Errorf("the other node has %v", got)
	}
	if got := shownContents(t, b, false); got != nil {
		t.Errorf("a timeline without steps has %v", got)
	}
	erased, err := b.Erase(t.Context(), &historyv1.EraseHistoryRequest{Key: "customer=Smith"})
	if err != nil || !strings.Contains(fmt.Sprint(erased.Warnings), orderID(1)) {
		t.Errorf("an erasure does not name the message that got the value from a step: %v, %v", erased, err)
	}
	_, err = b.Erase(t.Context(), &historyv1.EraseHistoryRequest{Key: "order=1"})
	if err != nil || len(stored(a))+len(stored(b)) > 0 {
		t.Errorf("after the erasure the nodes have %v and %v: %v", stored(a), stored(b), err)
	}
}

func TestContentLimits(t *testing.T) {
	t.Parallel()
	h := newNetwork(t).start("a")
	trail, large := receive(h, 1, "orders"), strings.Repeat("x", chunkSize-4)+"hunter2"
	stepWith(trail, "first", ports.ContentOutput, large, nil)
	if part := shownContents(t, h, true)[0].Parts[0]; !part.Truncated || slices.Contains(part.Content, 'h') {
		t.Error("a cut is not marked, or has left half a secret")
	}
	for i := range 2 * maxShownContents {
		stepWith(trail, fmt.Sprint(i), ports.ContentOutput, large, nil)
	}
	all := &historyv1.Event{Contents: shownContents(t, h, true)}
	if len(all.Contents) != maxShownContents || all.SizeVT() > 1<<20 || all.Contents[maxShownContents-1].Parts != nil {
		t.Errorf("%d contents with %d bytes", len(all.Contents), all.SizeVT())
	}
}

func TestReplyAfterManyFailures(t *testing.T) {
	t.Parallel()
	h := newNetwork(t).start("a")
	trail := receive(h, 1, "orders")
	for range 2 * allFailures {
		stepWith(trail, "producer", ports.ContentReply, "busy", errors.New("HTTP 503"))
	}
	stepWith(trail, "producer", ports.ContentReply, "booked", nil)
	if got := shownContents(t, h, true); len(got) != allFailures+1 || string(got[allFailures].Parts[0].Content) != "booked" {
		t.Errorf("the replies are %v", got)
	}
}
