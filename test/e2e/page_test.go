package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// operatorToken is what the operator of these tests logs in with.
const operatorToken = "0123456789abcdef0123456789abcdef"

// TestPage is the web page in a browser, as an operator at night has it: on a standby's page a takeover is seen happening, a failed message is
// retried by its button, and the role is handed over.
func TestPage(t *testing.T) {
	t.Parallel()
	browser := newBrowser(t)
	var accepts atomic.Bool
	var received atomic.Int32
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !accepts.Load() {
			http.Error(w, "<b>no such customer</b>", http.StatusBadRequest)
			return
		}
		if content, err := io.ReadAll(r.Body); err == nil && string(content) == "order <i>17</i>" {
			received.Add(1)
		}
	}))
	defer receiver.Close()

	dir := t.TempDir()
	tokens := filepath.Join(dir, "tokens")
	if err := os.WriteFile(tokens, []byte("alice "+operatorToken+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, cluster.Options{
		Nodes: 3, Dir: filepath.Join(dir, "cluster"),
		Properties: map[string]string{"management.listen": "127.0.0.1:0", "management.token.file": tokens, "failover.key.file": filepath.Join(dir, "key")},
		Adapter: fmt.Sprintf(`adapter:
  id: e2e
  channels:
    - id: web
      workflows:
        - id: orders
          consumer: {fs: {directory: %q}}
          producer: {http_client: {url: %q}}
          on-error: store
`, filepath.Join(dir, "cluster", "in"), receiver.URL),
	})
	if _, err := c.Nodes[0].Command(within(t), "keygen", "-o", filepath.Join(dir, "key")); err != nil {
		t.Fatal(err)
	}
	master := up(t, c)
	standby := others(c, master)[0]
	if err := c.Feed("order-17", []byte("order <i>17</i>")); err != nil {
		t.Fatal(err)
	}

	browser.open(logged(t, standby, "page", "probes are answered"))
	browser.sees("h1", master.ID+" leads")
	browser.sees("[data-key=failed]", "400 Bad Request")
	if browser.has("[data-key=failed] button") || strings.Contains(browser.text("body"), "no such customer") {
		t.Error("somebody who has not logged in can change something, or sees the text of an error")
	}

	master.Kill()
	next := successor(t, c, master)
	browser.sees("h1", next.ID+" leads")
	browser.sees("[data-key=nodes]", "not heard, was master")
	browser.sees("[data-key=takeovers]", next.ID)

	browser.presses("[data-do=login]")
	browser.types("input[name=token]", "wrong")
	browser.presses("dialog button.main")
	browser.sees("dialog", "no operator of this node has this token")
	browser.types("input[name=token]", operatorToken)
	browser.presses("dialog button.main")
	browser.sees("#account", "alice")
	browser.sees("[data-key=failed]", "<b>no such customer</b>") // as text
	if browser.has("[data-key=failed] b") {
		t.Error("a receiver's text is shown as HTML")
	}
	browser.presses("[data-key=failed] [data-do=look]")
	browser.sees("dialog pre", "order <i>17</i>")
	browser.presses("dialog [data-do=close]")

	accepts.Store(true)
	browser.presses("[data-key=failed] [data-do=retry]")
	browser.sees("dialog", "Send this message through its workflow again?")
	if received.Load() > 0 {
		t.Error("the message is sent before that is confirmed")
	}
	browser.presses("dialog button.main")
	browser.sees("dialog .good", "done")
	browser.presses("dialog [data-do=close]")
	browser.sees("[data-key=failed]", "None.")
	if n := received.Load(); n != 1 {
		t.Errorf("the receiver has got the message %d times", n)
	}
	if by := logged(t, next, "by", "an operator asks for a change", "failed retry"); !strings.HasPrefix(by, "alice over HTTP from 127.0.0.1:") {
		t.Errorf("the log of the master says that %s asked", by)
	}

	settled(t, c)
	last := others(c, master)
	if last[0] == next {
		last = last[1:]
	}
	browser.presses("[data-do=handover]")
	browser.presses("dialog button.main")
	browser.sees("dialog .good", last[0].ID+" leads")
	browser.presses("dialog [data-do=close]")
	browser.sees("h1", last[0].ID+" leads")

	standby.Kill()
	browser.sees("#lost", standby.ID+" has not answered since")
	settled(t, c)
	stop(t, c)
}

// browser is a Chromium with one tab.
type browser struct {
	t   *testing.T
	ctx context.Context //nolint:containedctx // it is the tab
}

// newBrowser starts the Chromium that is on PATH, or skips the test.
func newBrowser(t *testing.T) *browser {
	t.Helper()
	if testing.Short() {
		t.Skip("whole-system tests take their time; run without -short")
	}
	path := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if found, err := exec.LookPath(name); err == nil {
			path = found
			break
		}
	}
	if path == "" {
		t.Skip("there is no Chromium on PATH; apt-get install chromium")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.StartTimeout(patience))
	if os.Geteuid() == 0 { // Chromium refuses to start with its sandbox then
		options = append(options, chromedp.NoSandbox)
	}
	process, end := chromedp.NewExecAllocator(t.Context(), options...)
	tab, closeTab := chromedp.NewContext(process)
	t.Cleanup(func() {
		closeTab()
		end()
	})
	// The browser lives as long as the context of the first step.
	if err := chromedp.Do(tab, chromedp.EmulateViewport(390, 844)); err != nil { // a phone
		t.Fatalf("start %s: %v", path, err)
	}
	return &browser{t, tab}
}

func (b *browser) do(what string, steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.t.Fatalf("%s: %v; the page says: %s", what, err, b.text("body"))
	}
}

func (b *browser) open(url string) {
	b.t.Helper()
	b.do("open "+url, chromedp.Navigate(url))
}

// text is what an element says, empty if there is none.
func (b *browser) text(selector string) string {
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	text, err := chromedp.Run(ctx, chromedp.Evaluate[string](fmt.Sprintf("(document.querySelector(%q) || {textContent: ''}).textContent", selector)))
	if err != nil {
		return err.Error()
	}
	return text
}

func (b *browser) has(selector string) bool {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	has, err := chromedp.Run(ctx, chromedp.Evaluate[bool](fmt.Sprintf("document.querySelector(%q) !== null", selector)))
	if err != nil {
		b.t.Fatal(err)
	}
	return has
}

// sees waits until an element says a text. Nobody reloads the page.
func (b *browser) sees(selector, text string) {
	b.t.Helper()
	eventually(b.t, fmt.Sprintf("%s says %q", selector, text), func() error {
		if said := b.text(selector); !strings.Contains(said, text) {
			return errors.New("it says " + said)
		}
		return nil
	})
}

// presses works a button by the keyboard: where it is on the screen does not matter, and may change at any time.
func (b *browser) presses(selector string) {
	b.t.Helper()
	b.do("press "+selector, chromedp.Focus(chromedp.CSS(selector), chromedp.NodeVisible), chromedp.KeyEvent("\r"))
}

func (b *browser) types(selector, text string) {
	b.t.Helper()
	b.do("type into "+selector, chromedp.SetValue(chromedp.CSS(selector), ""), chromedp.SendKeys(chromedp.CSS(selector), text))
}
