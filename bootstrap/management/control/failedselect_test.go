package control

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/logid"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// someFailed returns messages m00, m01, ... of which three at a time have failed in the same second. Every fifth has another cause.
func someFailed(n int) (all []adapter.FailedMessage) {
	for i := range n {
		f := ports.Failed{
			MessageID: fmt.Sprintf("m%02d", i), Workflow: "orders", ErrorStep: "check", Error: fmt.Sprintf("order %d has no amount", i),
			Source: fmt.Sprintf("/in/PO-%d.xml", i), Failed: time.Unix(int64(100+i/3), 0),
		}
		if i%5 == 0 {
			f.Workflow, f.Error = "invoices", "400 Bad Request"
		}
		all = append(all, adapter.FailedMessage{Failed: &f})
	}
	return all
}

func selected(t *testing.T, all []adapter.FailedMessage, request *controlv1.ListFailedRequest) (list *controlv1.ListFailedResponse, ids []string) {
	t.Helper()
	list, page, err := selectFailed(all, request, map[string]bool{"m07": true})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range page {
		ids = append(ids, m.MessageID)
	}
	return list, ids
}

func TestPagesHaveEachMessageOnceWhileMessagesLeave(t *testing.T) {
	all := someFailed(20)
	_, want := selected(t, all, &controlv1.ListFailedRequest{})
	var got []string
	for request := (&controlv1.ListFailedRequest{Most: 7}); ; {
		list, ids := selected(t, all, request)
		if got = append(ids, got...); int(list.LeftOut) != len(want)-len(got) {
			t.Fatalf("%d are left out after %v", list.LeftOut, got)
		}
		all = all[:len(all)-len(ids)/2] // an operator retries some of the page
		if request.Page = list.NextPage; request.Page == "" {
			break
		}
	}
	if len(want) != 20 || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if _, _, err := selectFailed(all, &controlv1.ListFailedRequest{Page: "2"}, nil); err == nil {
		t.Error("a page number was accepted")
	}
}

func TestFiltersAndCauses(t *testing.T) {
	all := someFailed(12)
	list, _ := selected(t, all, &controlv1.ListFailedRequest{Most: 1})
	if len(list.Causes) != 2 || list.Causes[0].Count != 9 || list.Causes[0].Error != "order 11 has no amount" || list.Causes[1].Count != 3 {
		t.Fatal(list.Causes)
	}
	for want, request := range map[string]*controlv1.ListFailedRequest{
		"[m00 m05 m10]":     {Cause: list.Causes[1].Id},
		"[m05 m10]":         {Workflow: "invoices", SinceUnixNano: 101e9},
		"[m00 m01 m02]":     {UntilUnixNano: 101e9},
		"[m01 m07 m10 m11]": {Match: "po-1"},
		"[m07 m08]":         {Match: "ORDER 8"},
		"[]":                {Cause: "unknown"},
	} {
		if list, ids := selected(t, all, request); fmt.Sprint(ids) != want || int(list.Matched) != len(ids) || list.GetTotal() != 12 {
			t.Errorf("%v selects %v, want %s; %v", request, ids, want, list)
		}
	}
}

func TestOrderNumberDoesNotMatchRandomIDs(t *testing.T) {
	const hash, uuid = "ab76a2e6172bbf47114e5dbaaf3f732b", "0214e6c7-428f-4711-8e55-6cf2658b9f9f"
	all := []adapter.FailedMessage{
		{Failed: &ports.Failed{MessageID: hash}},
		{Failed: &ports.Failed{MessageID: "shop@" + uuid, Error: "request " + uuid + " was refused"}},
		{Failed: &ports.Failed{MessageID: "shop@4711"}},
	}
	for match, want := range map[string]string{"4711": "shop@4711", hash[:8]: hash, uuid: "shop@" + uuid} {
		if _, ids := selected(t, all, &controlv1.ListFailedRequest{Match: match}); !slices.Equal(ids, []string{want}) {
			t.Errorf("%s selects %v, want %s", match, ids, want)
		}
	}
}

func TestADigestFindsThePartsOfItsMessage(t *testing.T) {
	const whole, part, other = "shop@4711", "shop@4711!2.3", "shop@4712"
	var all []adapter.FailedMessage
	for _, id := range []string{whole, part, other} {
		all = append(all, adapter.FailedMessage{Failed: &ports.Failed{MessageID: id}})
	}
	for match, want := range map[string][]string{logid.Of(whole): {whole, part}, logid.Of(part): {part}, "digest:": nil} {
		if _, ids := selected(t, all, &controlv1.ListFailedRequest{Match: match}); !slices.Equal(ids, want) {
			t.Errorf("%s selects %v, want %v", match, ids, want)
		}
	}
}

func TestErrorPatterns(t *testing.T) {
	for _, test := range []struct {
		a, b string
		same bool
	}{
		{"line 3: bad id 9f1c-77ab", "line 41: bad id e0", true},
		{`parsing "abc": invalid syntax`, `parsing "x y": invalid syntax`, true},
		{"read /in/a.csv: no header", "read /in/b.csv: no header", true},
		{`422: "no such customer"`, `422: "out of stock"`, false},
		{"part 1: 422: no customer", "422: no customer", true},
		{"part 2: no customer; part 17: no customer", "part 1: no customer", true},
		{"part 1: no customer", "part 1: no stock", false},
		{"a: b; c", "a: b; d", false},
		{"400 Bad Request", "404 Not Found", false},
		{`422: {"error":"no such customer"}`, `422: {"error":"out of stock"}`, false},
		{`500: "{\"code\":\"E4012\"}"`, `500: "{\"code\":\"E9001\"}"`, false},
		{`500: "{\"code\":\"E4012\",\"id\":17}"`, `500: "{\"code\":\"E4012\",\"id\":18}"`, true},
		{`500: "{\n  \"error_code\": 4012\n}"`, `500: "{\n  \"error_code\": 9001\n}"`, false},
		{`500: "<e:ErrorCode>4012</e:ErrorCode>"`, `500: "<e:ErrorCode>9001</e:ErrorCode>"`, false},
		{`500: "<fault code=\"4012\"/>"`, `500: "<fault code=\"9001\"/>"`, false},
		{`500: "error code 4012"`, `500: "error code 9001"`, false},
		{"refused (SQLSTATE 23505)", "refused (SQLSTATE 23503)", false},
		{"the receiver answers 520", "the receiver answers 521", false},
		{`422: "{\"postalCode\":\"50667\"}"`, `422: "{\"postalCode\":\"10115\"}"`, true},
		{`422: "unknown postal code 50667"`, `422: "unknown postal code 10115"`, true},
		{`422: "{\"error\":\"4711 is unknown\"}"`, `422: "{\"error\":\"4712 is unknown\"}"`, true},
		{`422: "{\"error\":\"4711: unknown\"}"`, `422: "{\"error\":\"4712: unknown\"}"`, true},
	} {
		if a, b := string(appendPattern(nil, test.a, "a.csv")), string(appendPattern(nil, test.b, "b.csv")); (a == b) != test.same {
			t.Errorf("%q and %q", a, b)
		}
	}
}

// BenchmarkSelectFailed is the first page and the causes of 100,000 messages.
func BenchmarkSelectFailed(b *testing.B) {
	all := someFailed(100_000)
	for i := range all {
		all[i].Error = "POST http://127.0.0.1:8080/orders: 422 Unprocessable Entity: " + all[i].Error
	}
	for b.Loop() {
		if _, _, err := selectFailed(all, &controlv1.ListFailedRequest{Most: 100}, nil); err != nil {
			b.Fatal(err)
		}
	}
}
