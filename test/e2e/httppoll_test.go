package e2e_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// ticketAPI lists its tickets from the newest on, three on a page, and records those that are posted to it.
type ticketAPI struct {
	mu sync.Mutex
	// newest is the id and the position of the last ticket. down fails each GET.
	newest int
	down   bool
	// stalled, if not nil, is closed by the next request for a second page, which gets no response.
	stalled chan struct{}
	posted  []int
}

const refusedTicket = 5

func (a *ticketAPI) change(do func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	do()
}

func (a *ticketAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if stalled := a.respond(w, r); stalled != nil {
		close(stalled)
		<-r.Context().Done()
	}
}

func (a *ticketAPI) respond(w http.ResponseWriter, r *http.Request) (stalled chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var ticket struct{ ID int }
	body, _ := io.ReadAll(r.Body)
	since, _ := strconv.Atoi(r.FormValue("since"))
	offset, _ := strconv.Atoi(r.FormValue("offset"))
	switch {
	case r.Method == http.MethodPost && (json.Unmarshal(body, &ticket) != nil || ticket.ID == refusedTicket):
		w.WriteHeader(http.StatusUnprocessableEntity)
	case r.Method == http.MethodPost:
		a.posted = append(a.posted, ticket.ID)
	case a.down:
		w.WriteHeader(http.StatusServiceUnavailable)
	case offset > 0 && a.stalled != nil:
		stalled, a.stalled = a.stalled, nil
	default:
		var items []string
		for id := a.newest - offset; id > since && len(items) < 3; id-- {
			items = append(items, fmt.Sprintf(`{"id": %d}`, id))
		}
		if a.newest-offset-3 > since {
			w.Header().Set("Link", fmt.Sprintf("</?since=%d&offset=%d>; rel=next", since, offset+3))
		}
		_, _ = fmt.Fprintf(w, "[%s]", strings.Join(items, ","))
	}
	return stalled
}

func (a *ticketAPI) await(t *testing.T, want ...int) {
	t.Helper()
	eventually(t, fmt.Sprint("the receiver has ", want), func() (err error) {
		a.change(func() {
			if !slices.Equal(a.posted, want) {
				err = fmt.Errorf("it has %v", a.posted)
			}
		})
		return err
	})
}

func awaitOutput(t *testing.T, node *cluster.Node, command, want string) {
	t.Helper()
	eventually(t, command+" prints "+want, func() error {
		out, err := node.Command(within(t), strings.Fields(command)...)
		if text := fmt.Sprint(out, err); !strings.Contains(text, want) {
			return fmt.Errorf("it prints %s", text)
		}
		return nil
	})
}

func TestPollingAnAPI(t *testing.T) {
	t.Parallel()
	api := &ticketAPI{newest: 7}
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	c := newCluster(t, cluster.Options{Adapter: strings.ReplaceAll(`adapter:
  id: e2e
  resources:
    rate_limit_resources: [{label: api, local: {count: 50, interval: 1s}}]
  channels:
    - id: web
      workflows:
        - id: tickets
          consumer:
            http_poll: {url: 'URL/?since=${! @position }', item-id: this.id, position: this.id, poll: 50ms, overlap: 0s, retries: 0, rate_limit: api}
          producer: {http: {url: URL}}
`, "URL", server.URL)}.Recommended())
	first := up(t, c)
	api.await(t, 1, 2, 3, 4, 6, 7)
	awaitOutput(t, first, "failed list", "422")
	awaitOutput(t, first, "status", "web/tickets is at position 7, lag")
	awaitOutput(t, first, "try tickets --limit 1", `{"id":7}`)
	awaitOutput(t, first, "test-connection", "http_poll  ok")

	// The master crashes between two pages.
	stalled := make(chan struct{})
	api.change(func() { api.newest, api.stalled = 12, stalled })
	select {
	case <-stalled:
	case <-within(t).Done():
		t.Fatal("the second page is not requested")
	}
	first.Kill()
	second := settled(t, c)
	api.await(t, 1, 2, 3, 4, 6, 7, 8, 9, 10, 11, 12)

	standby := c.Nodes[slices.IndexFunc(c.Nodes, func(n *cluster.Node) bool { return n != first && n != second })]
	awaitOutput(t, standby, "workflow position tickets --json", `"value": "12"`)
	awaitOutput(t, standby, "workflow position tickets --set yesterday", "is no position")
	awaitOutput(t, standby, "workflow position other", "the workflows are tickets")
	awaitOutput(t, standby, "workflow stop tickets", "stopped")
	awaitOutput(t, standby, "workflow position web/tickets --set 10", "before")
	awaitOutput(t, standby, "workflow start tickets", "started")
	api.await(t, 1, 2, 3, 4, 6, 7, 8, 9, 10, 11, 12, 11, 12)
	awaitOutput(t, standby, "audit", "workflow position tickets --set 10")

	api.change(func() { api.down = true })
	awaitOutput(t, standby, "status", "its consumer has been unable to work")
	api.change(func() { api.down, api.newest = false, 13 })
	api.await(t, 1, 2, 3, 4, 6, 7, 8, 9, 10, 11, 12, 11, 12, 13)
}
