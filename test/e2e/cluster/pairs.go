package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Pairs is a flow in which a queue joins orders and payments from two folders. One order in ten is never paid, and leaves by the timeout.
// It is used by one goroutine at a time.
type Pairs struct {
	// Orders, Payments and Out are its folders.
	Orders, Payments, Out string
	Timeout               time.Duration

	fed int
}

// NewPairs returns a flow with folders below dir, which its workflows create.
func NewPairs(dir string, timeout time.Duration) *Pairs {
	folder := func(name string) string { return filepath.ToSlash(filepath.Join(dir, "pairs-"+name)) }
	return &Pairs{Orders: folder("orders"), Payments: folder("payments"), Out: folder("out"), Timeout: timeout}
}

// Workflows continues a list of workflows that is indented by eight spaces.
func (p *Pairs) Workflows() string {
	return fmt.Sprintf(`        - id: pairs-orders
          consumer: {fs: {directory: %s, create: true, records: lines, poll: 20ms, quiet: 0s}}
          producer: {queue: {name: pairs, group: '${! this.number }'}}
        - id: pairs-payments
          consumer: {fs: {directory: %s, create: true, records: lines, poll: 20ms, quiet: 0s}}
          producer: {queue: {name: pairs, group: '${! this.number }'}}
        - id: pairs
          consumer: {queue: {name: pairs, until: this.length() == 2, timeout: %s}}
          producer: {fs: {directory: %s, create: true}}
`, p.Orders, p.Payments, p.Timeout, p.Out)
}

// pairMember is an order or a payment.
type pairMember struct {
	Number int    `json:"number"`
	Kind   string `json:"kind"`
}

func membersOfPair(number int) []pairMember {
	if number%10 == 9 {
		return []pairMember{{number, "order"}}
	}
	return []pairMember{{number, "order"}, {number, "payment"}}
}

// Feed adds a file with so many orders, and one with their payments.
func (p *Pairs) Feed(c *Cluster, orders int) error {
	name, files := fmt.Sprintf("pairs-%09d", p.fed), map[string][]byte{}
	for range orders {
		for _, m := range membersOfPair(p.fed) {
			files[m.Kind] = fmt.Appendf(files[m.Kind], `{"number":%d,"kind":%q}`+"\n", m.Number, m.Kind)
		}
		p.fed++
	}
	return errors.Join(c.FeedTo(p.Orders, name, files["order"]), c.FeedTo(p.Payments, name, files["payment"]))
}

// Delivered returns the number of groups that have come out.
func (p *Pairs) Delivered() int {
	files, _ := filepath.Glob(filepath.Join(p.Out, "[^.]*")) // the pattern is valid
	return len(files)
}

// PairsResult is the count of a flow that has come to rest.
type PairsResult struct {
	Members, Groups, Joined int
	// Lost are the members that are in no group, and Repeated those in several. Mixed are the files with members of different orders.
	Lost, Repeated, Mixed []string
}

func (r PairsResult) String() string {
	some := func(names []string) string {
		return strings.TrimSuffix(fmt.Sprint(len(names), " ", names[:min(len(names), 5)]), " []")
	}
	return fmt.Sprintf("members=%d groups=%d joined=%d lost=%s in several groups=%s mixed groups=%s",
		r.Members, r.Groups, r.Joined, some(r.Lost), some(r.Repeated), some(r.Mixed))
}

// Count reads the groups that have come out.
func (p *Pairs) Count() (r PairsResult, _ error) {
	files, _ := filepath.Glob(filepath.Join(p.Out, "[^.]*")) // the pattern is valid
	times := map[pairMember]int{}
	for _, file := range files {
		var group []pairMember
		content, err := os.ReadFile(file)
		if err = errors.Join(err, json.Unmarshal(content, &group)); err != nil {
			return r, fmt.Errorf("%s: %w", file, err)
		}
		for _, m := range group {
			times[m]++
		}
		if slices.ContainsFunc(group, func(m pairMember) bool { return m.Number != group[0].Number }) {
			r.Mixed = append(r.Mixed, file)
		} else if len(group) == 2 {
			r.Joined++
		}
	}
	for number := range p.fed {
		for _, m := range membersOfPair(number) {
			if r.Members++; times[m] == 0 {
				r.Lost = append(r.Lost, fmt.Sprint(m))
			} else if times[m] > 1 {
				r.Repeated = append(r.Repeated, fmt.Sprint(m))
			}
		}
	}
	r.Groups = len(files)
	return r, nil
}
