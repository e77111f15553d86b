package httpserver_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// signedPost returns a request as Standard Webhooks signs it.
func signedPost(key, id string, at time.Time, charset, body string) string {
	mac := hmac.New(sha256.New, []byte(key))
	fmt.Fprintf(mac, "%s.%d.%s", id, at.Unix(), body)
	return fmt.Sprintf("POST /orders HTTP/1.1\r\nHost: a\r\nIdempotency-Key: unsigned\r\nWebhook-Id: %s\r\nWebhook-Timestamp: %d\r\n"+
		"Webhook-Signature: v1,%s\r\nContent-Type: text/plain; charset=%s\r\nContent-Length: %d\r\n\r\n%s",
		id, at.Unix(), base64.StdEncoding.EncodeToString(mac.Sum(nil)), charset, len(body), body)
}

// The signature is that of the bytes as they were sent, and nothing else becomes a message.
func TestSignatureAndCharset(t *testing.T) {
	consumer, address := openWith(t, "path: /orders\nmax_size: 10\ncharset: declared\nsignature: {scheme: standard-webhooks, secret: whsec_a2V5}")
	seen := make(chan string, 10)
	work(t, consumer, func(d *ports.Delivery, content string) error {
		seen <- strings.Join([]string{d.MessageID, content, d.Batch.Meta("Content-Type"), d.Batch.Meta("http_server_charset"), d.Batch.Meta("Webhook-Signature")}, "|")
		return nil
	})
	now := time.Now()
	for request, want := range map[string]int{
		signedPost("key", "e1", now, "latin1", "M\xfcller"):               200,
		signedPost("other", "e2", now, "klingon", "a"):                    401,
		signedPost("key", "e3", now.Add(-time.Hour), "utf-8", "a"):        401,
		"POST /orders HTTP/1.1\r\nHost: a\r\n\r\n":                        401,
		"GET /post/ws HTTP/1.1\r\nHost: a\r\n\r\n":                        404,
		signedPost("key", "e4", now, "klingon", "a"):                      415,
		signedPost("key", "e5", now, "latin1", "Müller"):                  400,
		signedPost("key", "e6", now, "latin1", strings.Repeat("\xfc", 6)): 413,
	} {
		if status, answer := exchange(t, address, request); status != want {
			t.Errorf("%q: %d %s, want %d", request, status, answer, want)
		}
	}
	if len(seen) != 1 {
		t.Fatalf("%d messages, want 1", len(seen))
	}
	if got, want := <-seen, "here@e1|Müller|text/plain; charset=utf-8|latin1|"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAWebSocketCannotBypassTheSignature(t *testing.T) {
	if _, err := build("ws_path: /ws\nsignature: {scheme: github, secret: a}"); !strings.Contains(fmt.Sprint(err), "not signed") {
		t.Errorf("got %v", err)
	}
}
