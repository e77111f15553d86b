package componenttest

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

var blamesLogin = regexp.MustCompile(`(?i)password|credential|permission`)

// checkLimit: a limit of the server is temporary, and is not reported as a wrong login.
func checkLimit(b *bench) {
	if b.Limit == nil {
		b.Skipf("the fixture has no Limit")
	}
	end := b.begin(b.Limit)
	n := b.newNode(b.definition)
	if err := n.try("at a limit of the server"); !isTemporary(err) {
		b.Fatalf("a limit of the server must be a temporary failure, but the result is: %v", err)
	}
	if !b.ConnectsOnly && b.await("TestConnection returns", b.newNode(b.definition).testConnection) == nil { // try may end before the server's answer
		b.Fatalf("TestConnection succeeded at a limit of the server")
	}
	if word := blamesLogin.FindString(b.shown.String()); word != "" {
		b.Fatalf("a limit of the server is reported as a problem with a %s", word)
	}
	end()
	n.close()
	n.open()
	n.work(1)
}

// checkRemoved: an error, the log or Unconnected reports messages that were "removed" unread.
func checkRemoved(b *bench) {
	if b.Expire == nil {
		b.Skipf("the fixture has no Expire")
	}
	var n *node
	if b.Traceless {
		b.put(b.samples(1, 3)...)
		n = b.start()
		n.next("a message is delivered")
	} else {
		old := b.start()
		old.work(1)
		old.close()
		b.put(b.samples(2, 3)...)
	}
	if err := b.Expire(); err != nil {
		b.Fatalf("the fixture's Expire failed: %v", err)
	}
	if n == nil {
		n = b.start()
	}
	b.retry("the consumer reports the removed messages", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, attempt)
		defer cancel()
		_, err := n.receive(ctx)
		if n.askStatus(); strings.Contains(fmt.Sprint(err, &b.shown), " removed ") {
			return nil
		}
		return fmt.Errorf("no report yet: %w", err)
	})
}

// checkConsumedMetadata: each header arrives under a key that ends in its name, and that the node does not overwrite.
func checkConsumedMetadata(b *bench) {
	if b.PutHeaders == nil {
		b.Skipf("the fixture has no PutHeaders")
	}
	headers := map[string]string{}
	for _, name := range []string{component.MetaTerm, component.MetaMessageID, "x-request-id", "Region", b.definition.Spec.Name + "_custom"} {
		headers[name] = "value of " + name
	}
	n := b.start()
	if err := b.PutHeaders(b.Sample(1), headers); err != nil {
		b.Fatalf("the fixture's PutHeaders failed: %v", err)
	}
	part := n.next("a message is delivered").Parts[0]
	for name, value := range headers {
		found := false
		for key := range part.Metadata {
			found = found || key != component.MetaTerm && key != component.MetaMessageID && strings.HasSuffix(key, name) && part.Meta(key) == value
		}
		if !found {
			b.Errorf("the header %s is lost; the metadata is %v", name, part.Metadata)
		}
	}
}

// checkProducedMetadata: metadata arrives as it is or percent-encoded, or its message fails as content. The next message is not affected.
func checkProducedMetadata(b *bench) {
	if b.Headers == nil {
		b.Skipf("the fixture has no Headers")
	}
	metadata := map[string]string{"items[0]": "7", "größe: a/b": "é", "padded": " 1\t", "lines": "a\r\nb: c", "x-request-id": "50%"}
	n := b.start()
	parts := n.parts(1, b.Sample(1))
	for name, value := range metadata {
		parts[0].Metadata[name] = value
	}
	err := b.await("a message with unusual metadata is written or refused", func(ctx context.Context) error {
		_, err := n.persistently(ctx, parts)
		return err
	})
	if !component.IsContent(err) {
		b.expectHeaders(metadata)
	}
	n.work(2)
}

func (b *bench) expectHeaders(want map[string]string) {
	got, err := b.Headers()
	if err != nil {
		b.Fatalf("the fixture's Headers failed: %v", err)
	}
	decoded := map[string]string{}
	for name, value := range got {
		name, _ = url.PathUnescape(name)
		decoded[name], _ = url.PathUnescape(value)
	}
	for name, value := range want {
		if got[name] != value && decoded[name] != value {
			b.Errorf("the metadata %q is lost or changed; the headers are %q", name, got)
		}
	}
}
