package builtins_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// expectQueries runs each query on a document, and compares the result as JSON, or a part of the error.
func expectQueries(t *testing.T, document string, cases map[string]string) {
	t.Helper()
	value, err := message.ParseJSON([]byte(document), false)
	if err != nil {
		t.Fatal(err)
	}
	for call, want := range cases {
		query, err := bloblang.Parse("root = " + call)
		var got any
		if err == nil {
			got, err = query.Query(value)
		}
		text, _ := json.Marshal(got)
		if reason, fails := strings.CutPrefix(want, "error: "); fails != (err != nil) || fails && !strings.Contains(err.Error(), reason) || !fails && string(text) != want {
			t.Errorf("%s: %s, %v; want %s", call, text, err, want)
		}
	}
}

func TestLongIntegersStayExact(t *testing.T) {
	expectQueries(t, `{"ids": [9007199254740993, 9007199254740992, 9007199254740993], "huge": [-100000000000000000000001, -100000000000000000000002]}`, map[string]string{
		`this.ids.unique()`: "[9007199254740993,9007199254740992]",
		`this.ids.map_each(id -> {"id": id}).unique(o -> o.id).length()`: "2",
		`this.ids.map_each(id -> id.uint64()).unique().length()`:         "2",
		`this.ids.sort()`: "[9007199254740992,9007199254740993,9007199254740993]",
		`this.ids.map_each(id -> [id]).sort_by(this.0).0`: "[9007199254740992]",
		`this.ids.max()`:                          "9007199254740993",
		`this.ids.min()`:                          "9007199254740992",
		`this.ids.sum()`:                          "27021597764222978",
		`this.huge.min()`:                         "-100000000000000000000002",
		`this.huge.sum()`:                         "-200000000000000000000003",
		`[9007199254740991, 2].sum()`:             "9007199254740993",
		`[9223372036854775807, 2].sum()`:          "9223372036854775809",
		`this.ids.append(0.5).sum()`:              "27021597764222978.5",
		`this.ids.append(0.5).benthos_sum()`:      "error: float64()",
		`this.ids.0.number()`:                     "9007199254740993",
		`"+09007199254740993.00".number()`:        "9007199254740993",
		`"1152921504606847000".number().string()`: `"1152921504606847000"`,
	})
}

func TestUnknownZonesAreRefused(t *testing.T) {
	expectQueries(t, `{}`, map[string]string{
		`"2024-07-01 12:00 XEST".ts_strptime("%F %R %Z")`:                                "error: parse that with %z",
		`"2024-07-01 12:00 XEST".parse_timestamp_strptime("%F %R %Z")`:                   `error: "XEST" is unknown`,
		`"2024-07-01 12:00 XEST".ts_parse("2006-01-02 15:04 MST")`:                       "error: parse that with -0700",
		`"2024-07-01 12:00 GMT+2".parse_timestamp("2006-01-02 15:04 MST")`:               `error: "GMT+2" is unknown`,
		`"2024-07-01 12:00 GMT".ts_strptime("%F %R %Z").ts_unix()`:                       "1719835200",
		`"2024-07-01 12:00 GMT".ts_parse("2006-01-02 15:04 MST").ts_unix()`:              "1719835200",
		`"2024-07-01 12:00".parse_timestamp("2006-01-02 15:04")`:                         `"2024-07-01T12:00:00Z"`,
		`"2024-07-01 14:00 +0200 CEST".ts_strptime("%F %R %z %Z").ts_unix()`:             "1719835200",
		`"2024-07-01 14:00 CEST +02:00".ts_strptime("%F %R %Z %:z").ts_unix()`:           "1719835200",
		`"2024-07-01 14:00 +0200 CEST".ts_parse("2006-01-02 15:04 -0700 MST").ts_unix()`: "1719835200",
	})
}
