package components_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/bootstrap/config/interlok"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
)

const markedPatient = `{"born":"Qzxdoe"}`

// generated returns a consumer of one message. Its content is in hex, because errors may show the words of a configuration.
func generated(content string) string {
	return fmt.Sprintf(`consumer: {generate: {mapping: 'root = "%x".decode("hex")', count: 1, interval: ""}}`, content)
}

// storedError waits for a failed message and for its line in the log, and returns its error.
func (w *work) storedError(t *testing.T) string {
	t.Helper()
	w.eventually(t, "a message is stored", func() bool { return strings.Contains(w.log.String(), "is in the failed-message store") })
	list, err := w.store.List(t.Context())
	must(t, err)
	return list[0].Error
}

func TestOnlyTheFailedMessageHasTheValue(t *testing.T) {
	const patient = `{"segments":[{"tag":"MSH"},{"tag":"PID","f5_1":"Qzxdoe"}]}`
	for _, call := range []string{".number()", `.ts_parse("20060102")`, `.ts_strptime("%F")`, ".keys()"} {
		for _, field := range []string{`this.hl7("PID-5.1")`, "this.segments.1.f5_1"} {
			for _, setting := range []string{"services: [{id: fails, mapping: 'root = " + field + call + "'}]", "order-by: '" + field + call + "'"} {
				w := run(t, workflow(generated(patient), setting, "producer: {drop: {}}"))
				if stored, log := w.storedError(t), w.log.String(); !strings.Contains(stored, "Qzxdoe") || strings.Contains(log, "Qzxdoe") {
					t.Errorf("%s: the stored error is %s, and the log has:\n%s", setting, stored, log)
				} else if strings.HasPrefix(field, "this.segments") && !strings.Contains(log, "field `"+field+"`") {
					t.Errorf("%s: the log does not name the field:\n%s", setting, log)
				}
			}
		}
	}
}

func TestValuesAreHiddenBehindAFolder(t *testing.T) {
	w := run(t, `adapter: {id: a, on-error: store, channels: [
  {id: ward, workflows: [{id: in, `+generated(`{"born":"1970-01-03"}`)+`, producer: {fs: {directory: DIR/between, create: true}}}]},
  {id: lab, workflows: [{id: out, consumer: {fs: {directory: DIR/between, create: true, poll: 10ms, min-age: 0s}},
    services: [{id: fails, mapping: 'root = this.born.keys()'}], producer: {drop: {}}}]}]}`)
	const cause = "expected object value, got string from field `this.born`"
	if stored, log := w.storedError(t), w.log.String(); !strings.Contains(stored, "1970-01-03") || strings.Contains(log, "1970-01-03") ||
		!strings.Contains(log, cause) || !strings.Contains(log, "step=fails") {
		t.Errorf("the stored error is %s, and the log has:\n%s", stored, log)
	}
	if steps := adapter.Measure(w.Adapter, nil)[1].Steps; steps[1].Cause != "failed assignment: field `this.born`" {
		t.Errorf("health has the steps %+v", steps)
	}
}

func TestValuesAreHiddenBehindAQueueAndInAnOnError(t *testing.T) {
	const fails = "services: [{id: fails, mapping: 'root = this.born.number()'}], producer: {drop: {}}"
	w := run(t, `adapter: {id: a, on-error: store, channels: [
  {id: ward, workflows: [{id: in, `+generated(`{"born":"1970-01-04"}`)+`, producer: {queue: {name: between}}}]},
  {id: lab, on-error: {`+fails+`}, workflows: [{id: out, consumer: {queue: {name: between}}, `+fails+`}]}]}`)
	if stored, log := w.storedError(t), w.log.String(); !strings.Contains(stored, "1970-01-04") || strings.Contains(log, "1970-01-04") ||
		!strings.Contains(log, "an on-error has failed") {
		t.Errorf("the stored error is %s, and the log has:\n%s", stored, log)
	}
}

func TestTheFailedMessageHasTheReasonOfAnHTTPReceiver(t *testing.T) {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "Qzxdoe is unknown, says hunter2hunter2", http.StatusUnprocessableEntity)
	}))
	defer receiver.Close()
	options := "{url: '" + receiver.URL + "', headers: {X-Token: hunter2hunter2}}"
	for _, steps := range [][]string{
		{"producer: {http_client: " + options + "}"}, {"services: [http: " + options + "]", "producer: {drop: {}}"},
	} {
		w := run(t, workflow(append(steps, generated("{}"))...))
		stored, log := w.storedError(t), w.log.String()
		if !strings.Contains(stored, "Qzxdoe is unknown") || strings.Contains(stored+log, "hunter2") || strings.Contains(log, "Qzxdoe") ||
			!strings.Contains(log, "422 Unprocessable Entity") {
			t.Errorf("%s: the stored error is %s, and the log has:\n%s", steps, stored, log)
		}
	}
}

func TestAMappingAsksForTheValues(t *testing.T) {
	const (
		fails, throws = "{mapping: 'root = this.born.keys()'}", `{mapping: 'root = throw("no patient " + this.born)'}`
		cause         = "failed assignment (line 1): expected object value, got string from field `this.born` "
		hidden, shown = cause + `("***")`, cause + `("Qzxdoe")`
		thrown        = "failed assignment (line 1): no patient Qzxdoe"
		catch         = `{catch: [mapping: 'root = error() + "|" + error_details()']}`
		ownText       = `{catch: [mapping: 'root = error().contains(this.born)']}`
		out           = "file: {path: DIR/out, codec: lines}"
		onError       = `on-error: {services: [mapping: 'root = @error + "|" + error_details()'], producer: {` + out + `}}`
		inProducer    = `on-error: {broker: {outputs: [{` + out + `, processors: [mapping: 'root = @error + "|" + error_details()']}]}}`
	)
	for _, c := range []struct{ services, onError, want string }{
		{fails + ", " + catch, "", hidden + "|" + shown},
		{"{processors: [" + fails + ", " + catch + "]}", "", hidden + "|" + shown},
		{throws + ", " + catch, "", thrown + "|" + thrown},
		{fails, onError, hidden + "|" + shown},
		{fails, inProducer, hidden + "|" + shown},
		{`{javascript: {code: 'throw new Error("no patient " + JSON.parse(message.getContent()).born)'}}, ` + ownText, "", "true"},
		{`{javascript: {code: 'BigInt(JSON.parse(message.getContent()).born)'}}, ` + ownText, "", "false"},
		{throws, onError, thrown + "|" + thrown},
		{`{mapping: 'root = [error(), error_details()]'}`, "", "[null,null]"},
	} {
		w := run(t, workflow(generated(`{"born":"Qzxdoe"}`), "services: ["+c.services+"]", "producer: {"+out+"}", c.onError))
		w.eventually(t, "the message is done", func() bool { return w.cluster.done() > 0 })
		if got := strings.Join(w.lines(), "\n"); got != c.want {
			t.Errorf("%s, %s:\ngot  %s\nwant %s", c.services, c.onError, got, c.want)
		}
	}
}

func TestAThrownTextSurvivesTheMirror(t *testing.T) {
	failed, err := processor(t, factory(t, components.Options{}), `mapping: 'root = throw("no patient " + content().string())'`).
		Process(within(t), batch("Qzxdoe"))
	must(t, err)
	payload, err := message.Codec{}.Marshal(failed, component.FormatParts)
	must(t, err)
	restored, err := message.Codec{}.Unmarshal(payload)
	must(t, err)
	if got := redact.WithoutValues(restored[0].Err()); !strings.HasSuffix(got, ": no patient Qzxdoe") {
		t.Errorf("got %s", got)
	}
}

func TestHealthHasTheStepAndTheCauseOfAFailedMessage(t *testing.T) {
	want := health.Failure{Step: "fails", Cause: "failed assignment: field `this.born`"}
	for onError, code := range map[string]health.Code{"store": health.FailedMessages, "{drop: {}}": health.RecentFailures, "source": health.RecentFailures} {
		in := t.TempDir()
		must(t, os.WriteFile(filepath.Join(in, "patient"), []byte(markedPatient), 0o600))
		w := run(t, workflow("consumer: {fs: {directory: '"+in+"', poll: 10ms, min-age: 0s, quiet: 0s}}", "on-error: "+onError,
			"services: [{id: fails, mapping: 'root = this.born.keys()'}]", "producer: {drop: {}}"))
		w.eventually(t, "health has the failure for "+onError, func() bool {
			measured := adapter.Measure(w.Adapter, nil)[0]
			measured.Diverted = int64(measured.DivertedTotal)
			return measured.FailureBehind(code) == want
		})
	}
}

func TestAFallbackPassesOnNoValues(t *testing.T) {
	const (
		fails  = `{file: {path: 'DIR/${! this.born.keys() }', codec: lines}}`
		writes = `{file: {path: DIR/out, codec: lines}, processors: [mapping: 'root = @fallback_error + "|" + error_details()']}`
	)
	for name, producer := range map[string]string{
		"alone":                       `{fallback: [{fs: {directory: DIR, name: '${! this.born.keys() }'}}, ` + writes + `]}`,
		"in a broker":                 `{broker: {outputs: [{fallback: [` + fails + `, ` + writes + `]}]}}`,
		"third in a broker":           `{broker: {outputs: [{fallback: [{reject: full}, ` + fails + `, ` + writes + `]}]}}`,
		"a branch without processors": `{broker: {outputs: [{fallback: [` + fails + `, {retry: {output: ` + writes + `}}]}]}}`,
	} {
		t.Run(name, func(t *testing.T) {
			w := run(t, workflow(generated(markedPatient), "accept: [duplicates]", "producer: "+producer))
			w.eventually(t, "the message is done", func() bool { return w.cluster.done() > 0 })
			metadata, details, _ := strings.Cut(strings.Join(w.lines(), "\n"), "|")
			if !strings.Contains(metadata, "field `this.born`") || marker.MatchString(metadata) || !strings.Contains(details, "Qzxdoe") {
				t.Errorf("the metadata is %s, and the details are %s", metadata, details)
			}
		})
	}
}

func TestOperatorsSeeTheWholeErrorOfAPoll(t *testing.T) {
	const fails = `generate: {mapping: 'root = ("517a78".decode("hex").string() + " hunter2hunter2").number()', interval: 10ms}`
	producer := markedServers(t).Replace("producer: {http: {url: 'URL', headers: {X-Token: hunter2hunter2}}}")
	for _, consumer := range []string{fails, "broker: {inputs: [{" + fails + "}]}"} {
		w := run(t, workflow("consumer: {"+consumer+"}", producer))
		w.eventually(t, "the log has the error", func() bool { return strings.Contains(w.log.String(), "Failed to read message") })
		if status := fmt.Sprint(w.Status()); !strings.Contains(status, "Qzx") || strings.Contains(status, "hunter2") {
			t.Errorf("the status is %s", status)
		}
		w.lacksMarkers(t)
	}
}

func TestTheLogKeepsTheOperationAndTheLayout(t *testing.T) {
	for call, want := range map[string]string{
		" * 2": "cannot multiply types", " - 2": "cannot subtract types", " / 2": "cannot divide types", " % 2": "cannot modulo types",
		`.ts_strptime("%d.%m.%Y %H:%M")`: `with \"%d.%m.%Y %H:%M\"`, `.ts_parse("20060102")`: `as \"20060102\"`,
	} {
		w := run(t, workflow(generated(markedPatient), "services: [mapping: 'root = this.born"+call+"']", "producer: {drop: {}}"))
		if stored := w.storedError(t); !strings.Contains(w.log.String(), want) {
			t.Errorf("the error is %s, and the log has:\n%s", stored, w.log.String())
		}
		w.lacksMarkers(t)
	}
}

func TestAnExceptionReportHasTheValues(t *testing.T) {
	folder := func(name string) string { return tag("base-directory-url", "DIR/"+name) + tag("create-dirs", "true") }
	date := func(format string) string { return tag("format", format) + tag("timezone", "UTC") }
	fails := tag("payload-to-metadata", tag("key", "born")) + tag("reformat-date-service", tag("metadata-key-regexp", "born"),
		tag("source-format-builder", date("yyyy-MM-dd")), tag("destination-format-builder", date("yyyy")))
	before := tag("always-fail-service", tag("continue-on-fail", "true")) + tag("log-message-service", tag("include-payload", "false"))
	for _, serializer := range []string{"exception-as-json", "exception-as-string"} {
		handler := tag("processing-exception-service service-list", tag("services", before,
			tag("exception-report-service", tag("exception-serializer "+serializer)),
			tag("standalone-producer", tag("producer fs-producer", folder("reports")))))
		dir := t.TempDir()
		text := tag("adapter", tag("unique-id", "a"), tag("message-error-handler standard-processing-exception-handler", handler),
			tag("channel-list", tag("channel", tag("workflow-list", tag("standard-workflow", tag("consumer fs-consumer", folder("in")),
				tag("service-collection service-list", tag("services", fails)))))))
		must(t, os.WriteFile(filepath.Join(dir, "adapter.xml"), []byte(strings.ReplaceAll(text, "DIR", "file://"+filepath.ToSlash(dir))), 0o600))
		translated, err := interlok.Translate(filepath.Join(dir, "adapter.xml"), interlok.Options{})
		must(t, err)
		must(t, os.Mkdir(filepath.Join(dir, "in"), 0o700))
		must(t, os.WriteFile(filepath.Join(dir, "in", "patient"), []byte("Qzxdoe"), 0o600))
		w := run(t, string(translated.YAML))
		w.eventually(t, "the handler has the message", func() bool { return strings.Contains(w.log.String(), "is with on-error") })
		reports, err := filepath.Glob(filepath.Join(dir, "reports", "[^.]*"))
		if err != nil || len(reports) != 1 {
			t.Fatalf("%s: the reports are %q, %v", serializer, reports, err)
		}
		if report, _ := os.ReadFile(reports[0]); !strings.Contains(string(report), "Qzxdoe") {
			t.Errorf("%s: the report is %s", serializer, report)
		}
		w.lacksMarkers(t)
	}
}
