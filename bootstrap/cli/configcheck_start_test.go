package cli

import (
	"strings"
	"testing"
)

// Each of these settings is valid by itself, and no node can start with it.
func TestConfigCheckRefusesWhatCannotStart(t *testing.T) {
	const election = "-Dprofiler.plugin.factory=failover -Dfailover.interface=127.0.0.1 "
	for args, want := range map[string]string{
		"-Dmanagement.listen=192.0.2.1:9180":                                                  "management.listen: cannot listen on 192.0.2.1",
		"-agent:metrics=listen=192.0.2.1:9464":                                                "metrics.listen: cannot listen on 192.0.2.1",
		election + "-Dcachesync.listen=192.0.2.1:0":                                           "cachesync.listen: cannot listen on 192.0.2.1",
		election + "-Dfailover.liveness.listen=192.0.2.1:0":                                   "failover.liveness.listen: cannot listen on 192.0.2.1",
		election + "-Dcachesync.listen=127.0.0.1:1 -Dmanagement.listen=127.0.0.1:1":           "port 1 is also that of management.listen",
		"-agent:metrics -Dmetrics.listen=127.0.0.1:1 -Dmanagement.listen=127.0.0.1:1":         "port 1 is also that of management.listen",
		"-Ddata.dir=" + strings.Repeat("d", 110):                                              "choose a shorter data.dir",
		"-Ddata.dir=used":                                                                     "is no node id",
		"-agent:failover -Dfailover.interface=nowhere0":                                       "failover.interface",
		"-Dprofiler.plugin.factory=failover,etcd -Dfailover.interface=127.0.0.1":              "failover and etcd both hold an election",
		"-Dprofiler.plugin.factory=metrics -Dnode.id=w -Dfailover.witness=w -Dcluster.name=c": "a witness takes part in an election",
	} {
		t.Chdir(t.TempDir())
		writeFiles(t, map[string]string{"bootstrap.properties": "", "adapter.yaml": adapterWith("{drop: {}}"), "used/node-id": "two words"})
		fakePlugins(t, "failover", "metrics", "cachesync")
		if code, out, log := runMain(t)(append(strings.Fields(args), "-configcheck")...); code != exitUsage || !strings.Contains(log, want) {
			t.Errorf("%s: exit code %d; want %q in\n%s%s", args, code, want, out, log)
		}
	}
}
