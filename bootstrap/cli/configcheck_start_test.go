package cli

import (
	"errors"
	"fmt"
	"net"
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
		"-Ddata.dir=used":                                                                     "is not a valid node id",
		"-agent:failover -Dfailover.interface=nowhere0":                                       "failover.interface",
		"-Dprofiler.plugin.factory=failover,etcd -Dfailover.interface=127.0.0.1":              "failover and etcd are both election plugins",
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

func TestConfigCheckOfAnIncompleteWorkflow(t *testing.T) {
	for workflow, want := range map[string]string{
		"{input: {generate: {mapping: root = 1}}, output: {drop: {}}}":                        "consumer: missing",
		"{consumer: {fs: {directory: in}}}":                                                   "producer: missing",
		"{consumer: null, services: [null], producer: null, on-error: {}, order-by: this.id}": "consumer",
	} {
		t.Chdir(t.TempDir())
		writeFiles(t, map[string]string{"bootstrap.properties": "", "adapter.yaml": "adapter: {id: a, channels: [{workflows: [" + workflow + "]}]}"})
		for _, args := range [][]string{{"-configcheck"}, {"-configcheck", "-offline"}} {
			if code, out, log := runMain(t)(args...); code != exitUsage || !strings.Contains(log, want) {
				t.Errorf("%s of %s: exit code %d; want %q in\n%s%s", args, workflow, code, want, out, log)
			}
		}
	}
}

func TestConfigCheckTriesPluginsAndPorts(t *testing.T) {
	tcp, err1 := net.Listen("tcp", "127.0.0.1:0")
	udp, err2 := net.ListenPacket("udp4", ":0")
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	defer udp.Close()
	for _, c := range []struct{ file, text, want string }{
		{"lib/failover", "text", "it is not a program"},
		{"lib/cachesync", "#!/bin/sh\nexec $(dirname $0)/failover", "does not serve this"},
		{"data/failover/term", "text", "is damaged"},
		{"bootstrap.properties", "cachesync.listen=" + tcp.Addr().String(), "CANNOT START"},
		{"bootstrap.properties", fmt.Sprint("failover.port=", udp.LocalAddr().(*net.UDPAddr).Port), "CANNOT START"},
		{"bootstrap.properties", "cachesync.listen=" + tcp.Addr().String() + ",0", "is sound"},
	} {
		t.Chdir(t.TempDir())
		fakePlugins(t, "failover", "cachesync")
		writeFiles(t, map[string]string{"bootstrap.properties": "", "adapter.yaml": adapterWith("{drop: {}}")})
		writeFiles(t, map[string]string{c.file: c.text})
		_, out, log := runMain(t)("-Dprofiler.plugin.factory=failover", "-Dfailover.interface=127.0.0.1", "-configcheck")
		if !strings.Contains(out+log, c.want) || strings.Contains(out, "is sound") != (c.want == "is sound") {
			t.Errorf("%s with %q: want %q in\n%s%s", c.file, c.text, c.want, out, log)
		}
	}
}
