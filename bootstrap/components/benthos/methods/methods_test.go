package methods_test

import (
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	_ "github.com/understudy-ha/understudy/bootstrap/components/benthos/methods"
	_ "github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

// expect compares the JSON of each query's result exactly, or its error with the text after "error: ".
func expect(t *testing.T, input string, cases map[string]string) {
	t.Helper()
	for query, want := range cases {
		m := service.NewMessage([]byte(input))
		mapping, err := bloblang.Parse("root.v = " + query)
		if err == nil {
			m, err = m.BloblangQuery(mapping)
		}
		if reason, fails := strings.CutPrefix(want, "error: "); fails || err != nil {
			if !fails || err == nil || !strings.Contains(err.Error(), reason) {
				t.Errorf("%s: got the error %v, want %s", query, err, want)
			}
		} else if got, _ := m.AsBytes(); string(got) != `{"v":`+want+`}` {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}

func TestDecimals(t *testing.T) {
	expect(t, `{"price":1.10,"n":"3","large":12345678901234567890.12,"list":[0.1,"0.2",1]}`, map[string]string{
		`this.price.times(this.n)`:                            "3.30",
		`this.n.times(this.price).string()`:                   `"3.30"`,
		`this.price.times(3) == 3.3`:                          "true",
		`this.large.plus(this.large).minus(0.01)`:             "24691357802469135780.23",
		`this.list.map_each(x -> x.times("1.0")).sum_exact()`: "1.30",
		`[this.large, this.price].sum_exact()`:                "12345678901234567891.22",
		`1.005.round_to(2)`:                                   "1.01",
		`"-1.265".round_to(2, "half_even")`:                   "-1.26",
		`"-0.0001".round_to(2)`:                               "0.00",
		`"-0.0001".round_to(2, "floor")`:                      "-0.01",
		`"1e3".times(0)`:                                      "0",
		`"+007.".round_to(2)`:                                 "7.00",
		`20.divided_by(places: 2, value: this.n)`:             "6.67",
		`this.price.divided_by(0, 2)`:                         "error: division by zero",
		`this.price.times(this.missing)`:                      "error: not a number",
		`"1,5".plus(1)`:                                       "error: not a number",
		`this.price.round_to(2, "nearest")`:                   "error: half_even",
		`calculate("$1 / 3 * 3", "1.0")`:                      `"1.0"`,
	})
}

func TestDatesAreRightOrFail(t *testing.T) {
	expect(t, `{}`, map[string]string{
		`"2026 12:00 UTC+0200".ts_parse("2006 15:04 MST-0700")`:                `"2026-01-01T12:00:00+02:00"`,
		`"2026 12:00 -0300 (UTC)".ts_parse("2006 15:04 -0700 (MST)")`:          `"2026-01-01T12:00:00-03:00"`,
		`"2026 14:30 PM".ts_strptime("%Y %R %p")`:                              `"2026-01-01T14:30:00Z"`,
		`"2026 12:30 PM".ts_strptime("%Y %R %p")`:                              `"2026-01-01T12:30:00Z"`,
		`"2026 12:30 AM".ts_strptime("%Y %I:%M %p")`:                           `"2026-01-01T00:30:00Z"`,
		`"2026 02:30 PM".ts_strptime("%Y %R %p")`:                              `"2026-01-01T14:30:00Z"`,
		`"2026 12:30 AM".ts_strptime("%Y %R %p")`:                              "error: contradicts AM",
		`"3600 +0200".ts_strptime("%s %z")`:                                    `"1970-01-01T03:00:00+02:00"`,
		`"2026-366".ts_strptime("%Y-%j")`:                                      "error: no such day",
		`"2025-53".ts_strptime("%G-%V")`:                                       "error: no such week",
		`"12:00 GMT+2".ts_parse_pattern("HH:mm Z")`:                            `"1970-01-01T12:00:00+02:00"`,
		`"12:00 UTC-0230".ts_parse_pattern("HH:mm Z")`:                         `"1970-01-01T12:00:00-02:30"`,
		`"12:00 GMT+25".ts_parse_pattern("HH:mm Z")`:                           "error: does not match",
		`"12:00:00.5Z".ts_parse_pattern("HH:mm", "UTC", "en", "fail")`:         `"1970-01-01T12:00:00Z"`,
		`"12:00:00.5+02:00".ts_parse_pattern("HH:mm", "UTC", "en", "fail")`:    "error: does not read",
		`"12:00 CEST".ts_parse_pattern("HH:mm", "UTC", "en", "fail")`:          "error: does not read",
		`"12:00 Europe/Berlin".ts_parse_pattern("HH:mm", "UTC", "en", "fail")`: "error: does not read",
		`"02:30 pm".ts_parse_pattern("HH:mm", "UTC")`:                          "error: does not read",
		`"2026-09-01T13:00:00Z".ts_format_pattern("MMM a", "UTC", "en-GB")`:    `"Sept pm"`,
		`"2026-09-01T13:00:00Z".ts_format_pattern("MMM", "UTC", "de")`:         "error: language",
	})
}
