package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/freeport"
)

// canary is a part of every secret in these tests. It is short and has no digit, so that only its place makes it a secret.
const canary = "cnry"

func writeFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for name, content := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func adapterWith(producer string) string {
	return "adapter:\n  id: a\n  channels:\n  - workflows:\n    - consumer: {generate: {mapping: root = 1}}\n      producer: " + producer + "\n"
}

func TestConfigCheckShowsNoSecret(t *testing.T) {
	t.Setenv("SHOP_TOKEN", canary)
	for _, c := range []struct {
		args, producer, file string
		// kept is what the operator needs to see.
		kept string
	}{
		{args: "-Dfailover.check=http://u:cnry/x@127.0.0.1:1", kept: "@127.0.0.1:1"},
		{args: "-Dfailover.check=http://u:" + strings.Repeat("cnry", 30) + "%zz@127.0.0.1:1", kept: "failover.check"},
		{args: "-Dfailover.check=http://127.0.0.1:1/${X}?token=cnry", kept: "127.0.0.1:1"},
		{args: `-Dnats.url="nats://cnry@127.0.0.1:1"`, kept: "did you mean nats://***@127.0.0.1:1"},
		{args: "-Dnats.url=nats://u:cnry@127.0.0.1:1/${X}", kept: "127.0.0.1:1"},
		{args: "-Detcd.endpoints=http://u:cnry@127.0.0.1:1/${X}", kept: "127.0.0.1:1"},
		{args: "-Dmanagement.listen=http://u:cnry@127.0.0.1:1", kept: "127.0.0.1:1"},
		{args: "-Dadapter.config=https://u:cnry@127.0.0.1:1/adapter.yaml", kept: "only files can be read"},
		{args: "-Dhooks.on.role=/nowhere/hook|--password|cnry|'", kept: "/nowhere/hook"},
		{args: "-Dfailover.key.file=understudy-key:cnry", kept: "looks like a secret"},
		{args: "-agent:trace=http://u:cnry@127.0.0.1:1", kept: "want key=value"},
		{args: "-agent:trace=endpoint=http://u:cnry@a -agent:trace=endpoint=http://cnry@b", kept: "twice"},
		{args: "--nats.url=nats://cnry@127.0.0.1:1", kept: "unknown option"},
		{args: "-Dmanagement.listen=127.0.0.1:0 -Dmanagement.token.file=file", file: "cnrycnrycnrycnrycnrycnry alice", kept: "line 1"},
		{args: "-Dmanagement.listen=127.0.0.1:0 -Dmanagement.token.file=file", file: "cnry aaaaaaaaaaaaaaaaaaaa\ncnry bbbbbbbbbbbbbbbbbbbb", kept: "line 2"},
		{args: "-Dprofiler.plugin.factory=failover -Dfailover.interface=lo -Dfailover.key.file=file", file: "key = cnry", kept: "file:1"},
		{producer: "{http: {url: 'http://h', basic_auth: {password: @cnry}}}", kept: "needs quotes"},
		{producer: "{http: {url: 'http://h', basic_auth: {password: *cnry!x}}}", kept: "adapter.yaml"},
		{producer: "{http: {url: 'http://h', basic_auth: {password: *cnry}}}", kept: "adapter.yaml"},
		{producer: "{http: {url: 'http://h', basic_auth: {password:cnry}}}", kept: "adapter.yaml:6"},
		{producer: "http://u:cnry@h/orders", kept: "adapter.yaml:6"},
		{producer: "{http: {url: 'http://h', timeout: '${SHOP_TOKEN}'}}", kept: "***"},
		{producer: "{drop: {}}\n      pool: ${SHOP_TOKEN}", kept: "pool"},
		{producer: "{jetstream: {url: 'http://cnry@h:1', subject: s}}", kept: "@h:1"},
		{producer: "{jetstream: {url: 'nats://cnry/x@h:1', subject: s}}", kept: "%2F"},
		{producer: "{sql: {url: 'postgres://u:cnry%zz@h/db', statement: x}}", kept: "url"},
	} {
		t.Chdir(t.TempDir())
		if c.producer == "" {
			c.producer = "{drop: {}}"
		}
		writeFiles(t, map[string]string{"bootstrap.properties": "", "adapter.yaml": adapterWith(c.producer), "file": c.file})
		args := strings.Fields(c.args)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "|", " ")
		}
		code, out, log := runMain(t)(append(args, "-configcheck")...)
		if all := out + log; code != exitUsage || strings.Contains(all, canary) || !strings.Contains(all, c.kept) {
			t.Errorf("%s%s: exit code %d; want %q and no secret in\n%s", c.args, c.producer, code, c.kept, all)
		}
	}
}

// A receiver that repeats each request in its refusal puts every credential into the error.
func TestRunningNodeShowsNoSecret(t *testing.T) {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		http.Error(w, fmt.Sprint("refused ", r.RequestURI, r.URL.Path, password, r.Header["Authorization"], r.Header["X-Shop-Key"]), http.StatusBadRequest)
	}))
	defer receiver.Close()
	host := receiver.Listener.Addr().String()
	for name, value := range map[string]string{
		"BOT_TOKEN": "a:cnry", "HOOK": "cnry1234", "SPACED_SECRET": "cnry é+b", "ENCODED_TOKEN": "YmNucnk=", "IN_MAPPING_TOKEN": "ccnry", "INCLUDED_TOKEN": "dcnry",
		"TARGET": "http://" + host + "/hooks/cnry567890ab", "SHOP_HOST": host,
	} {
		t.Setenv(name, value)
	}
	workflows := []string{
		"producer: {http: {url: 'http://${SHOP_HOST}/bot${BOT_TOKEN}/orders'}}",
		"producer: {http: {url: 'http://HOST/${HOOK}'}}",
		"producer: {http: {url: 'http://HOST/${SPACED_SECRET}'}}",
		"producer: {http: {url: 'http://HOST/${ENCODED_TOKEN|base64decode}'}}",
		"producer: {http: {url: '${TARGET}'}}",
		`producer: {http: {url: 'http://HOST/${! env("IN_MAPPING_TOKEN") }'}}`,
		"producer: {http: {url: 'http://HOST/bot1:AAcnry0123456789abcdefg'}}",
		"producer: {http: {url: 'http://HOST/?key=ecnry1&access_token=fcnry%2B'}}",
		"producer: {http: {url: 'http://u:gcnry%40@HOST/'}}",
		"producer: {http: {url: 'http://HOST/', headers: {Authorization: Bearer hcnry, X-Shop-Key: icnry1}}}",
		"producer: {http: {url: 'http://HOST/', basic_auth: {enabled: true, username: u, password: jcnry}}}",
		"services: [{http: {url: 'http://HOST/${HOOK}'}}], producer: {drop: {}}",
		`services: [{mapping: 'root = throw("${BOT_TOKEN} " + "x".repeat(110000) + " the end")'}], producer: {drop: {}}`,
	}
	const consumer = "{generate: {count: 1, interval: '', mapping: 'root = \"order\"'}}"
	file := "adapter:\n  id: a\n  channels:\n  - workflows:\n    - benthos: included.yaml\n"
	for _, w := range workflows {
		file += "    - {consumer: " + consumer + ", " + strings.ReplaceAll(w, "//HOST", "//"+host) + "}\n"
	}
	file = strings.ReplaceAll(file, "@HOST", "@"+host)
	dir, err := os.MkdirTemp("", "us") //nolint:usetesting // the path of the control socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	t.Chdir(dir)
	page := fmt.Sprintf("127.0.0.1:%d", freeport.For(t))
	writeFiles(t, map[string]string{
		"bootstrap.properties": "log.level=debug\nmanagement.listen=" + page + "\n",
		"adapter.yaml":         file,
		"included.yaml":        "input: " + consumer + "\noutput: {http_client: {url: 'http://" + host + "/${INCLUDED_TOKEN}'}}\n",
	})

	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	var log bytes.Buffer
	var running sync.WaitGroup
	running.Go(func() {
		defer stop()
		Main(ctx, Process{Env: noEnv, Stdout: io.Discard, Stderr: &log})
	})
	ask := runMain(t)
	var failed struct{ Messages []struct{ MessageID string } }
	for len(failed.Messages) <= len(workflows) && ctx.Err() == nil {
		time.Sleep(200 * time.Millisecond)
		_, out, _ := ask("failed", "list", "-o", "json")
		_ = json.Unmarshal([]byte(out), &failed) // there is none until the node runs
	}
	outputs := map[string]string{}
	commands := [][]string{{"status"}, {"status", "-o", "json"}, {"failed", "list", "-o", "json"}, {"inflight", "list"}, {"workflow", "list"}}
	for _, m := range failed.Messages {
		commands = append(commands, []string{"failed", "show", m.MessageID})
	}
	for _, command := range commands {
		_, out, errs := ask(command...)
		outputs[strings.Join(command, " ")] = out + errs
	}
	for _, path := range []string{"/status", "/failed", "/inflight", "/takeovers"} {
		if outputs[path] = get(ctx, t, "http://"+page+path); strings.Contains(outputs[path], "refused /") {
			t.Errorf("%s shows the text of an error without a login", path)
		}
	}
	stop()
	running.Wait()
	if outputs["log"] = log.String(); len(failed.Messages) <= len(workflows) {
		t.Fatalf("%d messages have failed\n%s", len(failed.Messages), &log)
	}
	err = filepath.WalkDir("data", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Name() == "releases" { // exact copies of the adapter file
			return fs.SkipDir
		}
		if err == nil && entry.Type().IsRegular() {
			var content []byte
			content, err = os.ReadFile(path)
			outputs[path] = string(content)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range outputs {
		for line := range strings.Lines(text) {
			if strings.Contains(line, canary) || strings.Contains(line, "dTpqY25yeQ") || len(line) > 20<<10 { // the second is u:jcnry
				t.Errorf("%s has a secret, or is not bounded: %.500s", name, line)
			}
		}
	}
	for _, kept := range []string{host + "/bot***/orders", "400 Bad Request", "bytes omitted", "the end"} {
		if !strings.Contains(outputs["status -o json"], kept) {
			t.Errorf("the status lacks %q", kept)
		}
	}
}

func get(ctx context.Context, t *testing.T, url string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Error(err)
		return ""
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Error(err)
	}
	return string(text)
}
