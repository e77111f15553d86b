package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestJourneyThroughAJoinAndBehindABlockedKey follows one order of a file. The workflow behind the queue tracks no keys.
func TestJourneyThroughAJoinAndBehindABlockedKey(t *testing.T) {
	t.Parallel()
	const hostile = "<img src=x>"
	browser, dir := newBrowser(t), t.TempDir()
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte("alice "+operatorToken+" operator\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	properties := map[string]string{"management.listen": "127.0.0.1:0", "management.token.file": tokens, "cachesync.store": "disk"}
	c := newCluster(t, cluster.Options{Nodes: 2, Keyed: true, Dir: dir, Properties: properties, Adapter: fmt.Sprintf(`adapter:
  id: e2e
  channels:
    - workflows:
        - id: accept
          track: {order: this.order, note: this.note}
          consumer: {fs: {directory: %q, poll: 20ms}}
          services: [{id: split, unarchive: {format: json_array}}]
          producer: {queue: {name: pairs, group: '${! this.order }'}}
        - id: book
          order-by: this.0.customer
          consumer: {queue: {name: pairs, until: this.length() == 2, timeout: 1h}}
          services: [{id: check, mapping: 'root = if this.0.note != null { throw(this.0.note) } else { this }'}]
          producer: {drop: {}}
          on-error: store
`, filepath.Join(dir, "in"))})
	standby := others(c, up(t, c))[0]
	feed := func(name, content string) {
		if err := c.Feed(name, []byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	feed("orders.json", `[{"order":"PO-1","customer":"C","note":"`+hostile+`"},{"order":"PO-2","customer":"C"},{"order":"PO-3","customer":"D"}]`)
	browser.open(logged(t, standby, "page", "probes are answered"))
	browser.presses("[data-do=login]")
	browser.types("input[name=token]", operatorToken+"\r")
	browser.lacks("dialog[open]")
	browser.sees(".part[data-kind=queue]", "3 waiting")
	browser.fits()
	browser.presses(".part[data-kind=queue] a")
	browser.sees("[data-key=inflight] tbody tr:first-child", hostile)
	browser.fits()
	browser.types("[data-key=inflight] input[name=q]", "po-2\r")
	browser.sees("[data-key=inflight] tbody tr:only-child", "PO-2")
	browser.presses("[data-key=inflight] tbody th a")
	browser.sees(".journey", "Waits for the rest of its group")

	feed("payments.json", `[{"order":"PO-1"},{"order":"PO-2"},{"order":"PO-3"}]`)
	browser.types("#search input", "PO-3\r")
	browser.sees("[data-key=journey] h2", "delivered")
	browser.sees(".journey .event:last-child .period", "to ")
	browser.evaluates(`location.hash = '#/failed?match=po-1'`)
	browser.sees("[data-key=failed] tbody tr:only-child", "PO-1")
	browser.types("#search input", "PO-2\r")
	browser.sees(".journey", "an earlier message with the same key")
	browser.sees("[data-key=history] tbody .badge", "waiting")
	browser.fits()
	browser.presses(".journey .blocker a")
	browser.sees(".journey .bad", hostile)
	browser.lacks("main img")
	browser.presses("[data-key=message] [data-do=look]")
	browser.sees("dialog a[download]", "Download")
	const download = `(r => { r.open('GET', document.querySelector('a[download]').href, false); r.send(); return r.responseText })(new XMLHttpRequest())`
	if got := browser.evaluates(download); !strings.HasSuffix(got, `,{"order":"PO-1"}]`) {
		t.Errorf("the download is %s", got)
	}
	browser.presses("dialog [data-do=close]")
	browser.presses("[data-key=message] [data-do=drop]")
	browser.presses("dialog button.main")
	browser.sees("dialog .good", "dropped")
	browser.presses("dialog [data-do=close]")
	browser.types("#search input", "PO-2\r")
	browser.sees("[data-key=journey] h2", "delivered")
	browser.evaluates(`location.hash = '#/history?q=PO-2&to=2020-01-01T00:00'`)
	browser.sees("[data-key=history] .empty", "No message")
}
