package e2e_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestWindowOverATakeover kills the master while its window is full. Every file arrives, the first arrivals are in order, and each
// repeat is marked as a possible duplicate.
func TestWindowOverATakeover(t *testing.T) {
	t.Parallel()
	const files, window, killAt = 200, 32, 70
	type arrival struct {
		number int
		marked bool
	}
	var mu sync.Mutex
	var arrivals []arrival
	reached := make(chan struct{})
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		number, notNumber := strconv.Atoi(string(body))
		if err != nil || notNumber != nil {
			t.Errorf("a request has %q: %v", body, err)
			return
		}
		mu.Lock()
		arrivals = append(arrivals, arrival{number, r.Header.Get("Possible-Duplicate") == "true"})
		stall := len(arrivals) == killAt
		mu.Unlock()
		if stall {
			close(reached)
			<-r.Context().Done()
		}
	}))
	t.Cleanup(receiver.Close)

	dir := shortDir(t)
	c := newCluster(t, cluster.Options{Dir: dir, Nodes: 2, Adapter: fmt.Sprintf(`adapter:
  id: e2e
  channels:
    - workflows:
        - id: ordered
          window: %d
          consumer: {fs: {directory: %s, poll: 20ms, quiet: 0s}}
          producer: {http: {url: %q, timeout: 5m}}
`, window, filepath.ToSlash(filepath.Join(dir, "in")), receiver.URL)})
	for i := range files { // before the start, so that the first scan of the folder finds them all
		if err := c.Feed(fmt.Sprintf("file-%04d", i), []byte(strconv.Itoa(i))); err != nil {
			t.Fatal(err)
		}
	}
	up(t, c)
	select {
	case <-reached:
	case <-within(t).Done():
		t.Fatal("the receiver has not got enough files")
	}
	settled(t, c).Kill()
	drained(t, c)
	stop(t, c)

	mu.Lock()
	defer mu.Unlock()
	next, marked := 0, 0
	for _, a := range arrivals {
		switch {
		case a.number == next:
			next++
		case a.number > next:
			t.Fatalf("file %d has overtaken file %d: %v", a.number, next, arrivals)
		case !a.marked:
			t.Errorf("file %d is repeated without the mark", a.number)
		}
		if a.marked {
			marked++
		}
	}
	t.Logf("messages=%d lost=%d duplicated=%d marked=%d", files, files-next, len(arrivals)-next, marked)
	if next != files || marked == 0 {
		t.Errorf("want no file lost, and some marked: %v", arrivals)
	}
}
