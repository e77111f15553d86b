package e2e_test

import (
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestPageWithManyWorkflows shows trouble on the map of a standby, although the page fetches the steps only of the workflow that it shows.
func TestPageWithManyWorkflows(t *testing.T) {
	t.Parallel()
	browser, dir, shop := newBrowser(t), t.TempDir(), &shop{}
	shop.down.Store(true)
	receiver := httptest.NewServer(shop)
	defer receiver.Close()
	adapter := fmt.Sprintf(`adapter:
  id: e2e
  channels:
    - id: web
      workflows:
        - {id: orders, consumer: {fs: {directory: %q}}, health: {stalled-after: 2s}, producer: {http: {url: %q}}}
`, filepath.Join(dir, "in"), receiver.URL)
	for i := range 4 {
		adapter += fmt.Sprintf("        - {id: yearly%d, consumer: {cron: {schedule: '0 12 15 6 *', timezone: UTC}}, producer: {drop: {}}}\n", i)
	}
	c := newCluster(t, cluster.Options{Dir: dir, Adapter: adapter, Properties: map[string]string{"management.listen": "127.0.0.1:0"}}.Recommended())
	standby := others(c, up(t, c))[0]
	if err := c.Feed("po-1.json", []byte("{}")); err != nil {
		t.Fatal(err)
	}
	browser.open(logged(t, standby, "page", "probes are answered"))
	browser.sees("[data-key=work] h2", "5 workflows")
	browser.sees(".part.bad[data-kind=receiver]", "to http")
	browser.presses("[data-key=map] .heading a[href$='map=all']")
	browser.sees(".part.plain[data-kind=receiver] .numbers", "0")
	browser.presses("[data-key=work] a[href$='id=orders']")
	browser.sees(".step.bad", "producer")

	requests := browser.evaluates("performance.getEntriesByType('resource').map((r) => r.name).filter((name) => name.includes('/status')).join(' ')")
	if strings.Count(requests, "/status") != strings.Count(requests, "brief=true") {
		t.Errorf("the page has fetched the steps of all workflows: %s", requests)
	}
}
