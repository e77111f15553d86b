package floating_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/role/floating"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"":                                     "[]",
		"192.0.2.10":                           "[192.0.2.10]",
		" 192.0.2.10/24 dev eth0 ,2001:DB8::a": "[192.0.2.10/24 dev eth0 2001:db8::a]",
		"192.0.2.10,":                          "is not an address",
		"192.0.2.10 eth0":                      "is not an address",
		"192.0.2.10/33":                        "is not an address",
		"fe80::1%eth0":                         "is not an address",
		"db.example.com":                       "is not an address",
		"192.0.2.0/24":                         "is a network",
		"127.0.0.1":                            "cannot be assigned",
		"::":                                   "cannot be assigned",
		"224.0.0.18":                           "cannot be assigned",
		"::ffff:192.0.2.10":                    "cannot be assigned",
		"192.0.2.10,192.0.2.10/24":             "is listed twice",
	} {
		addresses, err := floating.Parse(text)
		got := fmt.Sprint(addresses)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("192.0.2.10/24 dev eth0, 2001:db8::a")
	f.Fuzz(func(t *testing.T, text string) {
		addresses, _ := floating.Parse(text)
		for _, address := range addresses {
			if again, err := floating.Parse(address.String()); !slices.Equal(again, []floating.Address{address}) {
				t.Errorf("%s is read back as %v, %v", address, again, err)
			}
		}
	})
}
