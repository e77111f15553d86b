package components_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
)

// A lookup returns the articles a and b, and in the retry b and c. Their parts have the same content.
func TestRetryKeysOfPartsThatDifferOnlyInMetadata(t *testing.T) {
	const (
		byKey     = "{unarchive: {format: json_map}}"
		byMapping = `{try: [{mapping: root = this.keys().sort()}, {unarchive: {format: json_array}}, {mapping: "meta sku = this\nroot = 1"}]}`
	)
	for _, test := range []struct {
		level, split string
		keys         int
	}{
		{"0.6", "%s, " + byKey, 3},
		{"0.6", "{try: [%s, " + byKey + "]}", 3},
		{"0.6", "%s, " + byMapping, 3},
		{"0.5", "%s, " + byMapping, 2}, // the released keys
	} {
		var calls atomic.Int32
		stock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			call := calls.Add(1)
			w.Header().Set("Request", fmt.Sprint(call))
			if call == 1 {
				fmt.Fprint(w, `{"a": 1, "b": 1}`)
			} else {
				fmt.Fprint(w, `{"b": 1, "c": 1}`)
			}
		}))
		t.Cleanup(stock.Close)
		lookup := fmt.Sprintf("{http: {url: %q, verb: GET, extract_headers: {include_patterns: [request]}}}", stock.URL)
		books, ships := newKeyedReceiver(t, 0), newKeyedReceiver(t, http.StatusGatewayTimeout)
		text := workflow("retry: {max: 0}", fromFolder, "producer: {drop: {}}", "services: ["+fmt.Sprintf(test.split, lookup)+
			", {mapping: root = @sku | @archive_key}, "+books.service()+`, {mapping: 'root = "bad"'}, `+ships.service()+"]")
		w := run(t, strings.Replace(text, "adapter:\n", "adapter:\n  compatibility: '"+test.level+"'\n", 1))
		w.drop(t, "order", "{}")
		id := w.awaitStored(t).MessageID
		ships.status.Store(0)
		w.editAndRetry(t, id, "", adapter.RetryDone)
		keys := slices.Concat(books.keysOf("a"), books.keysOf("b"), books.keysOf("c"))
		if len(keys) != 4 || len(slices.Compact(slices.Sorted(slices.Values(keys)))) != test.keys || test.keys == 3 && keys[1] != keys[2] {
			t.Errorf("%+v: a, b, b and c have the keys %q", test, keys)
		}
	}
}
