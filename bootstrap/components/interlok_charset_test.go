package components_test

import (
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

func TestTranslatedServicesKeepTheCharset(t *testing.T) {
	const jolt = `<mapping-spec class="constant-data-input-parameter"><value>[{"operation":"shift","spec":{"a":"b"}}]</value></mapping-spec>`
	lenient, show := tag("continue-on-fail", "true"), tag("payload-from-template", tag("template", "%message{a}"))
	cache := func(service string) string {
		return tag(service, tag("connection cache-connection", tag("cache-instance default-ehcache")), tag("key", "k"),
			tag("value-translator string-payload-cache-translator"))
	}
	made := factory(t, components.Options{Logger: new(logBuffer).logger()})
	for name, c := range map[string]struct{ charset, services, input, want string }{
		"to metadata":     {"ISO-8859-1", tag("json-to-metadata") + show, `{"a":"ü"}`, "\xfc"},
		"to XML":          {"ISO-8859-1", tag("json-xml-transform-service"), `{"a":"ü"}`, "<json><a>\xfc</a></json>"},
		"to CSV":          {"ISO-8859-1", tag("json-to-csv"), `[{"a":"ü"}]`, "a\r\n\xfc\r\n"},
		"JOLT":            {"ISO-8859-1", tag("json-transform-service", jolt), `{"a":"ü"}`, "{\"b\":\"\xfc\"}"},
		"lenient JOLT":    {"ISO-8859-1", tag("json-transform-service", jolt, lenient), `{"a":"ü"}`, "{\"b\":\"\xfc\"}"},
		"failed JOLT":     {"ISO-8859-1", tag("json-transform-service", jolt, lenient), "ü", "\xfc"},
		"cache":           {"ISO-8859-1", cache("add-single-value-to-cache") + cache("get-single-value-from-cache"), "ü", "\xfc"},
		"ASCII in EBCDIC": {"IBM037", "", "a", "\x81"},
	} {
		declare := tag("embedded-scripting-service", tag("language", "nashorn"), tag("script", `message.setContent(message.getContent(), "`+c.charset+`")`))
		text, gaps := translatedServices(t, declare+c.services)
		if gaps != "" {
			t.Fatalf("%s: %s", name, gaps)
		}
		out, err := processor(t, made, text).Process(t.Context(), batch(c.input))
		must(t, err)
		must(t, out[0].Err())
		parts, _ := message.From(out[0])
		if got, _ := parts[0].AsBytes(); string(got) != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
