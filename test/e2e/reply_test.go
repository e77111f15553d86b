package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

const replyingAdapter = `adapter:
  id: e2e
  channels:
    - workflows:
        - consumer: {http: {address: "127.0.0.1:PORT", path: /orders/*}}
          services:
            - mapping: 'root = uuid_v4()'
            - reply: {status: 202}
          producer: {http: {url: RECEIVER, timeout: 5m}}
          on-error:
            original: true
            services: [{mapping: 'root = content().uppercase()'}]
            producer: {fs: {directory: DIR/refused, create: true, name: order}}
`

// The master is killed after its reply. The next one sends what the reply has promised, and its on-error gets the original.
func TestReplyAndOriginalSurviveATakeover(t *testing.T) {
	t.Parallel()
	var refuses atomic.Bool
	var refused atomic.Value
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if !refuses.Load() {
			http.Error(w, "not yet", http.StatusServiceUnavailable)
			return
		}
		refused.Store(string(body))
		http.Error(w, "no", http.StatusUnprocessableEntity)
	}))
	t.Cleanup(receiver.Close)
	dir := t.TempDir()
	text := strings.NewReplacer("RECEIVER", receiver.URL+", retries: 10000, retry_period: 50ms, max_retry_backoff: 50ms", "DIR", filepath.ToSlash(dir))
	c, port := requests(t, 2, text.Replace(replyingAdapter))
	up(t, c)
	master := settled(t, c)

	var number []byte
	eventually(t, "the request is answered", func() error {
		response, err := http.Post(fmt.Sprintf("http://127.0.0.1:%d/orders", port), "text/plain", strings.NewReader("two lamps"))
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		if number, err = io.ReadAll(response.Body); err == nil && response.StatusCode != http.StatusAccepted {
			err = fmt.Errorf("%s: %s", response.Status, number)
		}
		return err
	})
	master.Kill()
	successor(t, c, master)
	refuses.Store(true)
	eventually(t, "the on-error has the original", func() error {
		content, err := os.ReadFile(filepath.Join(dir, "refused", "order"))
		if err == nil && string(content) != "TWO LAMPS" {
			err = fmt.Errorf("it has %q", content)
		}
		return err
	})
	if got := refused.Load(); got != string(number) {
		t.Errorf("the receiver got %v, and the sender %s", got, number)
	}
}
