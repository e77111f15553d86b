package docs_test

import (
	"strings"
	"testing"
)

// excuse says why an example, or one command of it, is not run, and what covers it instead.
type excuse struct {
	// begins is the beginning of the example or of the command's line.
	begins, reason string
	// file has the test or script that covers it, and proof is a text in that file. Both are empty if nothing covers it.
	file, proof string
}

// notRun lists all that TestExamples leaves out.
var notRun = []excuse{
	{"$ make test", "it would run this package again", ".ci/steps", "make test"},
	{"node-1# apt install", "it needs root and two machines with systemd", "packaging/check", "understudy init --join"},
	{"start.bat -Dfailover.interface=lo\nstart.bat", "it needs Windows", "test/e2e/windows/cluster_windows_test.go", "start.bat"},
	{`bin\understudy service install`, "it needs Windows", "test/e2e/windows/programs_windows_test.go", "func TestService("},
	{"$ podman load", "it needs an engine for containers and a registry; only the image itself is tested", "packaging/check-image", "bwrap"},
	{"#!/bin/sh\ncase", "ip and arping need root and a real network; only the script's syntax is checked", "", ""},
	{"[Service]\nAmbientCapabilities=CAP_NET_ADMIN", "it needs root and systemd", "", ""},
	{"failover.floating.address=192.0.2.10\n", "it needs root and an interface in that network", "test/e2e/netns/floating_linux_test.go", "failover.floating.address"},
	{"failover.floating.address=192.0.2.10, ", "it needs root and interfaces in these networks", "test/e2e/netns/floating_linux_test.go", "failover.floating.address"},
	{"        node-1 (master)", "a picture", "", ""},
	{"bootstrap test                #", "it needs a cluster with an edited release", "test/e2e/deploy_unix_test.go", "func TestDeploy("},
	{"bootstrap -configcheck -offline\n", "it needs a cluster with TLS", "test/e2e/pipeline_unix_test.go", "func TestPipelineExample("},
	{"$ bootstrap deploy --dry-run --replay", "it needs a cluster with recorded messages", "test/e2e/replay_linux_test.go", "func TestReplay("},
	{"bootstrap deploy --channel shop --dry-run", "it needs a cluster with included channels", "test/e2e/teams_unix_test.go", "func TestTeams("},
	{"$ bin/bootstrap health\n", "it needs a cluster with faults", "test/e2e/notify_test.go", "func awaitHealth("},
	{"$ bin/bootstrap health --since", "it needs a cluster with past faults", "test/e2e/incidents_test.go", "func TestIncidentsOfTheNight("},
	{"$ echo https://hooks.slack.com", "it would send to Slack", "test/e2e/notify_test.go", `"notify", "test"`},
	{"{\n  \"cluster\": \"orders\",\n  \"node\"", "the body of a request", "bootstrap/health/notify/destination/webhook_test.go", "func TestPayloads("},
	{"node-1$ bin/bootstrap restore", "it needs new machines", "test/e2e/netns/restore_linux_test.go", "func TestRestore("},
	{"alice 6f1d0c9a", "a line of a token file", "test/e2e/limits_test.go", "func TestUsersAreLimitedToChannels("},
	{"2026-03-01 02:14:09  failed edit", "it needs an edit over HTTP", "test/e2e/audit_test.go", "func TestAudit("},
	{"workflow orders on node-3, last", "its times differ in each run", "bootstrap/cli/profile_test.go", "func TestProfileTextMatchesTheManual("},
	{"$ bootstrap watch orders", "it runs until messages arrive", "test/e2e/watch_test.go", "func TestWatch("},
	{"worker.join=", "it needs a cluster with certificates", "test/e2e/cluster/workers.go", "worker.join"},
	{`{"segments": [`, "the form of a message", "bootstrap/components/formats/edi/edi_test.go", "func TestLoops("},
	{`interchange "4711"`, "an error", "bootstrap/components/formats/edi/edi_test.go", "but the number of segments is"},
	{"message shop/in/payments", "it needs a partly delivered message", "test/e2e/retryplan_test.go", "func TestRetryFlags("},
	{"max_queued_messages", "a configuration of Mosquitto", "test/e2e/connectors/mqtt_test.go", "max_queued_messages"},
	{`level=WARN msg="a message failed`, "a line of the log", "internal/logid/logid_test.go", "func TestIDsWithValuesAreDigested("},
	{"flowchart LR", "a picture", "", ""},
	{"received + added =", "a formula", "bootstrap/components/workflow_test.go", "stats.Account{"},
	{"workload.stop.timeout  ≤", "a formula", "bootstrap/role/supervisor/config_test.go", "func TestFit("},
	{"Premain(ctx context.Context", "the signatures of the hooks", "plugins/contract/agent.go", "Premain(ctx context.Context"},
	{`meta Authorization = "Basic " + "***"`, "a hidden mapping", "internal/redact/flows_test.go", "func TestLiteralsOfASecretAreHidden("},
	{"1|<protocol version>|", "the form of a line", "plugins/contract/example/node_test.go", "func TestNodeConformance("},
	{`"Account:";"12345"`, "an input file", "bootstrap/components/formats/csv/table_test.go", `{"", bank, rent}`},
}

// excuseFor returns the entry of notRun for an example or a line, or nil.
func excuseFor(text string) *excuse {
	for i := range notRun {
		if strings.HasPrefix(text, notRun[i].begins) {
			return &notRun[i]
		}
	}
	return nil
}

// TestNoExampleIsLeftOut: each example is run by TestExamples or listed in notRun, and each entry there is true of exactly one.
func TestNoExampleIsLeftOut(t *testing.T) {
	var all strings.Builder
	for _, page := range manual(t) {
		for _, block := range page.blocks() {
			all.WriteString("\n" + block.text)
			if runner(block) == nil && excuseFor(block.text) == nil {
				t.Errorf("%s:%d: no test runs this example (%s %s); fence it as a kind that runner knows, or list it in notRun",
					page.name, block.line, block.language, block.name)
			}
		}
	}
	for _, entry := range notRun {
		if n := strings.Count(all.String(), "\n"+entry.begins); n != 1 {
			t.Errorf("%d examples begin with %q (%s), want one", n, entry.begins, entry.reason)
		}
		if entry.file != "" && !strings.Contains(read(t, entry.file).text, entry.proof) {
			t.Errorf("%s should cover %q, and has no %q", entry.file, entry.begins, entry.proof)
		}
	}
}
