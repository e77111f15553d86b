package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/node"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// interlokTransport is the prefix of the transport's description with failover.wire=interlok.
const interlokTransport = "interlok, "

// hearing is the connectivity matrix: for each node, the age of its last message from each other node, in nanoseconds. A row is nil if its
// node is unreachable from here, or never reports its peers.
type hearing map[string]map[string]int64

// hearingOf builds the matrix: this node's row from its own observations, and the other rows from the reports of those nodes.
func hearingOf(s *controlv1.StatusResponse) hearing {
	h := hearing{s.NodeId: {}}
	// The pings of an Interlok cluster do not list the sender's peers. In any other cluster, an empty row means that the node receives
	// nothing.
	silent := strings.HasPrefix(s.GetElection().GetTransport(), interlokTransport)
	for _, p := range s.GetElection().GetPeers() {
		if !control.Hears(p, s.PatienceNanos) {
			h[p.NodeId] = nil // it cannot say what it hears now
			continue
		}
		h[s.NodeId][p.NodeId] = p.AgeNanos
		if silent {
			h[p.NodeId] = nil
			continue
		}
		row := map[string]int64{}
		for _, heard := range p.Hears {
			// Judge the link at the time of the node's report, so that a node that has just died does not look like a one-way link.
			if control.HeardLately(heard.AgeNanos, s.PatienceNanos) {
				row[heard.NodeId] = heard.AgeNanos + p.AgeNanos
			}
		}
		h[p.NodeId] = row
	}
	return h
}

func (h hearing) nodes() []string {
	var ids []string
	for id, row := range h {
		ids = append(ids, id)
		for other := range row {
			ids = append(ids, other)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// oneWay: a receives from b, but b does not receive from a.
func (h hearing) oneWay(a, b string) bool {
	_, heard := h[a][b]
	_, back := h[b][a]
	return heard && !back && h[b] != nil
}

// printMatrix prints the connectivity matrix: a row's node receives from a column's node. Unless verbose is set, it prints only the one-way
// links.
func printMatrix(w io.Writer, s *controlv1.StatusResponse, verbose bool) {
	if len(s.GetElection().GetPeers()) == 0 || s.GetElection().GetServers() != "" { // Through servers all nodes hear each other, or none does.
		return
	}
	h := hearingOf(s)
	ids := h.nodes()
	table := w
	if !verbose {
		table = io.Discard
	}
	t := tabwriter.NewWriter(table, 0, 0, 2, ' ', 0)
	fmt.Fprint(t, "\nLINKS")
	for _, id := range ids {
		fmt.Fprintf(t, "\t%s", id)
	}
	fmt.Fprintln(t)
	var oneWay []string
	for _, a := range ids {
		fmt.Fprint(t, a)
		for _, b := range ids {
			fmt.Fprintf(t, "\t%s", h.cell(a, b))
			if a != b && h.oneWay(a, b) {
				oneWay = append(oneWay, fmt.Sprintf("%s receives from %s, but %s does not receive from %s", a, b, b, a))
			}
		}
		fmt.Fprintln(t)
	}
	_ = t.Flush()
	for _, line := range oneWay {
		fmt.Fprintf(w, "! one way: %s\n", line)
	}
}

func (h hearing) cell(a, b string) string {
	heard, ok := h[a][b]
	switch {
	case a == b:
		return "."
	case h[a] == nil:
		return "?"
	case !ok:
		return "-"
	case h.oneWay(a, b):
		return node.Age(heard) + " !"
	}
	return node.Age(heard)
}
