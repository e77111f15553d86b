package contract_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/plugins/contract"
)

func TestParseOptions(t *testing.T) {
	for options, want := range map[string]map[string]string{
		"":                          {},
		" , ":                       {},
		"listen=127.0.0.1:0":        {"listen": "127.0.0.1:0"},
		" listen = [::1]:1 , max=2": {"listen": "[::1]:1", "max": "2"},
		"listen=a=b,max=":           {"listen": "a=b", "max": ""},
	} {
		got, err := contract.ParseOptions(options, "listen", "max")
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("%q: got %v, %v; want %v", options, got, err, want)
		}
	}
}

func TestParseOptionsFaults(t *testing.T) {
	_, err := contract.ParseOptions("listen,maximum=1,max=1,max=2", "listen", "max")
	for _, want := range []string{`"listen": want key=value`, `"maximum" is not known; the known ones are listen, max`, `"max" is given twice`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q in it", err, want)
		}
	}
}
