package audit

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	auditv1 "github.com/understudy-ha/understudy/proto/gen/understudy/audit/v1"
)

// cluster has the nodes that are up.
type cluster struct {
	*testing.T
	dir string
	up  map[string]*Trail
}

func newCluster(t *testing.T, nodes ...string) *cluster {
	c := &cluster{t, t.TempDir(), map[string]*Trail{}}
	for _, node := range nodes {
		c.start(node)
	}
	return c
}

func (c *cluster) start(node string) {
	c.up[node] = New(Options{
		Dir: filepath.Join(c.dir, node), Node: node, MaxAge: 240 * time.Hour, Log: slog.New(slog.DiscardHandler), UploadOnly: node == "worker",
		Peers: func(context.Context) []string {
			return slices.DeleteFunc(slices.Sorted(maps.Keys(c.up)), func(other string) bool { return other == node || other == "worker" })
		},
		Ask: func(ctx context.Context, other string, request *auditv1.ExchangeAuditRequest) (*auditv1.ExchangeAuditResponse, error) {
			return c.up[other].Exchange(ctx, request)
		},
	})
	c.up[node].patience = time.Minute
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) list(node string) []*auditv1.Entry {
	list, err := c.up[node].List(c.Context(), &auditv1.ListAuditRequest{Limit: maxLimit})
	c.must(err)
	return list.Entries
}

func (c *cluster) files(node string) []string {
	paths, _ := filepath.Glob(filepath.Join(c.dir, node, "*"))
	return paths
}

func edit(order, daysAgo int) *auditv1.Entry {
	return &auditv1.Entry{
		Command: fmt.Sprint(order), UnixNano: time.Now().AddDate(0, 0, -daysAgo).UnixNano(), Reason: fmt.Sprintf("(%d)", order),
		Messages: []*auditv1.Subject{{MessageId: fmt.Sprint("m", order), Keys: []string{fmt.Sprintf("order=(%d)", order)}}}, Edits: []*auditv1.Edit{{After: []byte("new")}},
	}
}

// Nodes stop, lose their disks and tear their last lines, one at a time. In the end each has every change, and no erased value.
func TestSimulateFaults(t *testing.T) {
	for seed := range uint64(4) {
		random, nodes := rand.New(rand.NewPCG(seed, 0)), []string{"a", "b", "c"}
		c, erased := newCluster(t, nodes...), map[string]bool{}
		const orders = 12
		for order := range orders {
			random.Shuffle(len(nodes), func(i, k int) { nodes[i], nodes[k] = nodes[k], nodes[i] })
			down, acting := nodes[0], c.up[nodes[1]]
			delete(c.up, down)
			acting.Begin(t.Context(), edit(order, random.IntN(3)))(true, "")
			if victim := fmt.Sprint(random.IntN(order + 1)); random.IntN(2) == 0 {
				c.must(acting.Erase(t.Context(), "order=("+victim+")"))
				erased[victim] = true
			}
			acting.Sync(t.Context())
			for _, path := range c.files(down) {
				switch random.IntN(4) {
				case 0:
					c.must(os.Remove(path))
				case 1:
					c.must(os.Truncate(path, random.Int64N(400)))
				}
			}
			c.start(down)
		}
		for _, node := range nodes {
			list := c.list(node)
			if len(list) != orders {
				t.Fatalf("seed %d: %s has %d changes", seed, node, len(list))
			}
			var stored []byte
			for _, path := range c.files(node) {
				text, _ := os.ReadFile(path)
				stored = append(stored, text...)
			}
			for _, e := range list {
				if want := erased[e.Command]; e.Outcome != Done || e.Erased != want || (e.Edits == nil) != want || strings.Contains(string(stored), "("+e.Command+")") == want {
					t.Errorf("seed %d: %s has %v; want erased: %v", seed, node, e, want)
				}
			}
		}
	}
}

func TestChangeSurvivesItsNode(t *testing.T) {
	c := newCluster(t, "a", "b")
	c.must(os.WriteFile(filepath.Join(c.dir, "a"), nil, 0o600)) // its folder cannot be written
	c.up["a"].Begin(t.Context(), edit(1, 0))
	delete(c.up, "a")
	if list := c.list("b"); len(list) != 1 || list[0].Outcome != Unknown || list[0].Node != "a" {
		t.Errorf("b has %v", list)
	}
}

func TestWorkerHandsOverItsEntries(t *testing.T) {
	c := newCluster(t, "worker")
	for order := range 3 { // more than one transfer
		large := edit(order, 0)
		large.Edits[0].After = make([]byte, maxTransfer/2)
		c.up["worker"].Begin(t.Context(), large)(false, "")
	}
	c.start("a")
	if own, list := c.list("worker"), c.list("a"); len(own)+len(c.files("worker")) > 0 || len(list) != 3 || list[0].Outcome != Failed {
		t.Errorf("the worker has %d changes, and the master %d", len(own), len(list))
	}
}

func TestPagesAndExpiry(t *testing.T) {
	c := newCluster(t, "a", "b")
	a := c.up["a"]
	for order := range 3 {
		a.Begin(t.Context(), edit(order, 4*order))
	}
	page, err := a.List(t.Context(), &auditv1.ListAuditRequest{Limit: 2})
	c.must(err)
	until, err := time.Parse(time.RFC3339, page.NextUntil)
	c.must(err)
	page, err = a.List(t.Context(), &auditv1.ListAuditRequest{UntilUnixNano: until.UnixNano()})
	if c.must(err); len(page.Entries) != 1 || page.Entries[0].Command != "2" {
		t.Errorf("second page: %v", page)
	}
	c.must(a.use(t.Context(), func(s *store) error {
		s.maxAge = 48 * time.Hour
		return s.expire()
	}))
	if kept, list := c.list("b"), c.list("a"); len(kept) != 3 || len(list) != 1 || len(c.files("a")) != 1 {
		t.Errorf("a has %v, and b has %v", list, kept)
	}
}

func TestDifferenceRebuildsTheContent(t *testing.T) {
	long := strings.Repeat("0", 500)
	for _, c := range [][2]string{{"", "a"}, {"a", ""}, {long, long + "0"}, {long + "9" + long, long + "900" + long}, {long, long}} {
		e := Difference(0, []byte(c[0]), []byte(c[1]))
		rest, found := strings.CutPrefix(c[0][e.Offset:], string(e.Before))
		if !found || c[0][:e.Offset]+string(e.After)+rest != c[1] || len(e.After) > 3*editContext || e.Before == nil {
			t.Errorf("%q: %v", c, e)
		}
	}
}

func TestErasureFollowsAKeyToAllEntriesOfItsMessage(t *testing.T) {
	c := newCluster(t, "a", "b")
	for command, m := range map[string]*auditv1.Subject{
		"edit": {MessageId: "m"}, "retry": {MessageId: "m", Hashes: []uint64{ports.ErasureHash("order=1")}},
		"other": {MessageId: "n", Hashes: []uint64{ports.ErasureHash("order=2")}},
	} {
		c.up["a"].Begin(t.Context(), &auditv1.Entry{Command: command, Messages: []*auditv1.Subject{m}})(true, "")
	}
	c.must(c.up["a"].Erase(t.Context(), "order=1"))
	list := c.list("b")
	if len(list) != 3 || slices.ContainsFunc(list, func(e *auditv1.Entry) bool { return e.Erased == (e.Command == "other") }) {
		t.Errorf("entries: %v", list)
	}
}
