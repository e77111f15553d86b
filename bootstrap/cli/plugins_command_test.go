package cli

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// RestartPlugin refuses without force, and has no end for one that is gone.
func (n *fakeNode) RestartPlugin(ctx context.Context, r *controlv1.RestartPluginRequest) (*controlv1.RestartPluginResponse, error) {
	if !r.Force {
		return nil, status.Error(codes.FailedPrecondition, "it would cost a takeover; or say --force")
	}
	if r.Name == "gone" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &controlv1.RestartPluginResponse{
		Before: &controlv1.PluginStatus{Name: r.Name, Version: "1", Pid: 10, Checksum: strings.Repeat("a", 64)},
		After:  &controlv1.PluginStatus{Name: r.Name, Version: "2", Pid: 20, Checksum: strings.Repeat("b", 64)}, TookNanos: 250 * ms,
	}, nil
}

func TestPluginsCommand(t *testing.T) {
	node := &fakeNode{status: &controlv1.StatusResponse{Plugins: []*controlv1.PluginStatus{
		{
			Name: "failover", Version: "1.2", Protocol: 1, Services: []string{"agent", "failover"}, Checksum: strings.Repeat("c", 64),
			State: "running", StateNanos: 61_000 * ms, Pid: 4711, RssBytes: 24 << 20,
		},
		{
			Name: "slow", Version: "3", Protocol: 1, Services: []string{"agent"}, State: "running", StateNanos: 5 * ms, Restarts: 2, Pid: 4712,
			RssBytes: 10<<20 + 1<<19, Replaced: true, LastError: "plugin slow exited unexpectedly: exit status 3\nlast words",
		},
		{Name: "gone", State: "given up"},
		{Name: "audit", Services: []string{"agent"}, State: "not answering", StateNanos: 90_000 * ms, Pid: 7, Checksum: "d"},
		{Name: "cachesync", Services: []string{"cachesync"}, State: "not answering", StateNanos: 7000 * ms, Pid: 8, Checksum: "e"},
	}}}
	ask := node.serve(t)
	_, out, _ := ask("plugins")
	const want = `PLUGIN     VERSION  PROTOCOL  SERVES          CHECKSUM      STATE          SINCE  RESTARTS  PID   RSS
failover   1.2      1         agent,failover  cccccccccccc  running        1m1s   0         4711  24.0 MiB
slow       3        1         agent           -             running        5ms    2         4712  10.5 MiB
gone       -        -         -               -             given up       0s     0         -     -
audit      -        -         agent           d             not answering  1m30s  0         7     -
cachesync  -        -         cachesync       e             not answering  7s     0         8     -
slow: the file in lib differs from the running plugin; bootstrap plugins restart slow
slow: not verified (plugin.checksums, and lib/SHA256SUMS)
slow: last error: plugin slow exited unexpectedly: exit status 3
  last words
gone: it is not started any more; bootstrap plugins restart gone
audit: it has not answered for 1m30s at least; if it stays like that: bootstrap plugins restart audit
cachesync: it has not answered for 7s at least; if it stays like that: bootstrap plugins restart cachesync; with cachesync.store=memory that drops what only this node had in flight
`
	if out != want {
		t.Errorf("got\n%s\nwant\n%s", out, want)
	}
	if _, out, _ = ask("plugins", "-o", "json"); !json.Valid([]byte(out)) || !strings.Contains(out, `"rssBytes"`) {
		t.Error(out)
	}
	code, _, errs := ask("plugins", "restart", "slow")
	if code != exitError || errs != "bootstrap: it would cost a takeover; or say --force\n" {
		t.Errorf("exit code %d, %s", code, errs)
	}
	_, out, _ = ask("plugins", "restart", "slow", "--force")
	if out != "slow was restarted, after 250.0 ms: version 2, before 1; pid 20, before 10; checksum bbbbbbbbbbbb, before aaaaaaaaaaaa\n" {
		t.Error(out)
	}
	code, _, errs = ask("plugins", "restart", "gone", "--force", "--timeout", "10ms")
	if code != exitError || !strings.Contains(errs, "the restart of gone has not finished within 10ms, and continues; it is given up for 0s, pid -;") {
		t.Errorf("exit code %d, %s", code, errs)
	}
	if code, _, errs = ask("plugins", "restart"); code != exitUsage {
		t.Errorf("exit code %d, %s", code, errs)
	}
	node.status = &controlv1.StatusResponse{}
	if _, out, _ = ask("plugins"); out != "this node runs no plugins\n" {
		t.Error(out)
	}
}

func TestPluginDebug(t *testing.T) {
	t.Chdir(t.TempDir())
	code, out, errs := runMain(t)("-Dlib.dir=/opt/lib", "-plugin-debug", "audit")
	if code != exitOK || !strings.Contains(out, "export UNDERSTUDY_PLUGIN_DEBUG=1\n    dlv exec /opt/lib/audit\n") ||
		!strings.Contains(out, "UNDERSTUDY_REATTACH_PLUGINS") {
		t.Errorf("exit code %d, %s%s", code, out, errs)
	}
	for _, args := range [][]string{{"-plugin-debug"}, {"-plugin-debug", "../audit"}} {
		if code, _, errs = runMain(t)(args...); code != exitUsage || !strings.Contains(errs, "-plugin-debug needs the name of a plugin in lib") {
			t.Errorf("%q: exit code %d, %s", args, code, errs)
		}
	}
}
