package supervisor_test

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
)

func TestStopSignalOf(t *testing.T) {
	for text, want := range map[string]string{
		"/usr/lib/postgresql/17/bin/postgres -D /data":       "SIGINT",
		"setpriv --reuid=26 --clear-groups postgres -D data": "SIGINT",
		"uwsgi --ini app.ini":                                "SIGINT",
		"nginx -g daemon-off":                                "SIGTERM",
		"backup --database postgres":                         "SIGTERM",
		"nice -n 5 redis-server":                             "SIGTERM",
	} {
		if got := supervisor.StopSignalOf(strings.Fields(text), "SIGTERM"); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
