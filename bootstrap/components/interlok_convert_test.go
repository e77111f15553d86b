package components_test

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

func TestTranslatedConversionsAndCaches(t *testing.T) {
	const declaration = `<?xml version="1.0" encoding="UTF-8"?>` + "\n"
	cache := func(service, key, translator string) string {
		return tag(service, tag("connection cache-connection", tag("cache-instance default-ehcache")), tag("key", key), translator)
	}
	made := factory(t, components.Options{Logger: new(logBuffer).logger()})
	for name, c := range map[string]struct{ services, input, want string }{
		"JSON and back": {tag("json-xml-transform-service") + tag("json-xml-transform-service", tag("direction", "XML_TO_JSON")), `[1,"2"]`, `{"array-item":[1,2]}`},
		"rows of any length": {tag("unchecked-csv-to-xml-transform"), "a\n\n<,\n", declaration +
			"<csv-xml><record><csv-field-1>a</csv-field-1></record><record><csv-field-1>&lt;</csv-field-1><csv-field-2></csv-field-2></record></csv-xml>"},
		"no rows":  {tag("unchecked-csv-to-xml-transform"), "", declaration + "<csv-xml></csv-xml>"},
		"long row": {tag("csv-to-xml-transform"), "a\nb,c\n", "failure: more cells"},
		"cache": {cache("add-single-value-to-cache", "k%message{%size}", tag("value-translator string-payload-cache-translator")) +
			cache("get-single-value-from-cache", "k2", tag("value-translator metadata-cache-value-translator", tag("metadata-key", "v"))) +
			tag("payload-from-template", tag("template", "[%message{v}]")), "ab", "[ab]"},
	} {
		text, gaps := translatedServices(t, c.services)
		if gaps != "" {
			t.Fatalf("%s: %s", name, gaps)
		}
		out, err := processor(t, made, text).Process(t.Context(), batch(c.input))
		must(t, err)
		if reason, fails := strings.CutPrefix(c.want, "failure: "); fails || out[0].Err() != nil {
			if err := out[0].Err(); !fails || err == nil || !strings.Contains(err.Error(), reason) {
				t.Errorf("%s: got the error %v, want %q", name, err, c.want)
			}
			continue
		}
		parts, _ := message.From(out[0])
		if got, _ := parts[0].AsBytes(); string(got) != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
