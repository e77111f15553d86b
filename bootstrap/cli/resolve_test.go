package cli

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/internal/logid"
)

func TestResolveMessage(t *testing.T) {
	// These ids have the same digest.
	const twin, otherTwin = "shop/web/orders/consumer@838qmj8ppsatygari95sg7g5yjav0cfibj1p2j0tbs2yu26fn95x23q9npdhb45fwwgw5v5c7kw0w2g4szvaikj8gp",
		"shop/web/orders/consumer@838qmj8ppsatygari95sg7g5yjav0cfibj1ea2m70td1dgb5otgmdgbwx6t2fkj7f8gz4g5c7kw83i2tnwe18954jd"
	all := []candidate{
		{id: "3f9a77c2-0001", file: "/in/orders.csv"}, {id: "3f9b0000-0002", file: "/in/orders.csv.bak"}, {id: "order-1"}, {id: "order-123"},
		{id: "batch-7!2.3", file: `C:\in\lines.txt`}, {id: "x!2.1", file: "two.txt"}, {id: "x!2.2", file: "two.txt"}, {id: "'x!2.2'"},
		{id: twin}, {id: otherTwin}, {id: "named", file: "/in/" + logid.Of("gone")},
	}
	for _, test := range []struct {
		arg        string
		drop, json bool
		want, err  string
	}{
		{arg: "order-1", want: "order-1"},
		{arg: "3f9a", want: "3f9a77c2-0001"},
		{arg: "3f9a", drop: true, want: "3f9a77c2-0001"},
		{arg: "3f9a", json: true, err: "not found"},
		{arg: "3f9", err: "matches 2 messages (3f9a77c2-0001, 3f9b0000-0002)"},
		{arg: "orders.csv", drop: true, want: "3f9a77c2-0001"},
		{arg: "/in/orders.csv", want: "3f9a77c2-0001"},
		{arg: "orders.csv.b", want: "3f9b0000-0002"},
		{arg: "orders.csv.b", drop: true, err: "not found"},
		{arg: "lines.txt", want: "batch-7!2.3"},
		{arg: "two.txt", err: "matches 2 messages ('x!2.1', 'x!2.2')"},
		{arg: "batch-7", want: "batch-7!2.3"},
		{arg: "batch-7", drop: true, err: "give its whole id"},
		{arg: "order-12", drop: true, err: "give its whole id"},
		{arg: "'x!2.1'", json: true, want: "x!2.1"},
		{arg: "'x!2.2'", want: "'x!2.2'"},
		{arg: logid.Of("x!2.2"), json: true, drop: true, want: "x!2.2"},
		{arg: logid.Of("x"), err: "not found"},
		{arg: logid.Of("gone"), json: true, drop: true, err: "not found"},
		{arg: logid.Of(twin), drop: true, err: "several messages have"},
		{arg: "", err: "not found"},
		{arg: "nothing", err: "not found"},
	} {
		r := resolver{exact: test.json, destructive: test.drop, list: func(context.Context) ([]candidate, error) { return all, nil }}
		got := ""
		err := r.wrap(t.Context(), func(id string) error {
			if !slices.ContainsFunc(all, func(c candidate) bool { return c.id == id }) {
				return notFoundError{errors.New("not found")}
			}
			got = id
			return nil
		})(test.arg)
		if got != test.want || (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%+v: got %q, %v", test, got, err)
		}
	}
}
