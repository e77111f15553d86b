package interlok

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestOptionsOfHTTPTimersAndHandlers(t *testing.T) {
	const jetty = `<consume-connection class="jetty-http-connection"/>`
	server := func(options string) string {
		return `<consumer class="jetty-message-consumer"><path>http://localhost:8080/a</path>` + options + `</consumer>`
	}
	client := func(options string) string {
		return folderConsumer + `<service-collection class="standalone-producer"><producer class="standard-http-producer"><url>http://h/</url>` +
			options + `</producer></service-collection>`
	}
	polled := func(consumer, expression string) string {
		return strings.Replace(consumer, "</consumer>", `<poller class="quartz-cron-poller"><cron-expression>`+expression+`</cron-expression></poller></consumer>`, 1)
	}
	handler := func(kind, always, folder string) string {
		return `<message-error-handler class="` + kind + `"><always-handle-exception>` + always + `</always-handle-exception>
			<processing-exception-service class="standalone-producer">` + strings.Replace(folderProducer, ">out<", ">"+folder+"<", 1) +
			`</processing-exception-service></message-error-handler>`
	}
	const standard, noType = "standard-processing-exception-handler", `<content-type-provider class="http-null-content-type-provider"/>`
	for _, c := range []componentCase{
		{"headers and parameters", jetty, server(`<header-handler class="jetty-http-headers-as-metadata"/><parameter-handler class="jetty-http-parameters-as-metadata"/>`) +
			`<service-collection class="payload-from-template"><template>%message{Host}</template></service-collection>`,
			[]string{"path: /a ", "prefer_headers: true", "meta Host = "}},
		{"commit without a pool", jetty, server("") + `<service-collection class="jetty-commit-response"/>`, []string{"acknowledge: late", "not reply"}},
		{"no redirects", "", client("<allow-redirect>false</allow-redirect>"), []string{"drop_on: - 300 - 301 - 302", "split_response: false"}},
		{"GET with a body", "", client(`<always-send-payload>true</always-send-payload>
			<method-provider class="http-configured-request-method"><method>GET</method></method-provider>`), []string{"verb: POST"}},
		{"no content type", "", client(noType), []string{"Content-Type: application/x-www-form-urlencoded"}},
		{"content type as a header", "", client(noType + `<request-header-provider class="http-configured-request-headers"><headers>
			<key-value-pair><key>content-type</key><value>a/b</value></key-value-pair></headers></request-header-provider>`), []string{"content-type: a/b", "not Content-Type: "}},
		{"missing token", "", client(`<authenticator class="http-metadata-authorization-header"><metadata-key>t</metadata-key></authenticator>`),
			[]string{`Authorization: ${! meta("t").or("") }`}},
		{"over midnight", "", polled(`<consumer class="polling-trigger"></consumer>`, "0 0 22-2 ? NOV-FEB 6-2"), []string{"0 0 22-23,0-2 ? NOV-DEC,JAN-FEB FRI-SAT,SUN-MON"}},
		{"folder every five minutes", "", polled(folderConsumer, "0 */5 * * * ?"), []string{"poll: 5m"}},
		{"folder every ten seconds", "", polled(folderConsumer, "0/10 * * * * ?"), []string{"poll: 10s"}},
		{"outer handler", handler(standard, "true", "outer"), folderConsumer + handler(standard, "false", "inner"), []string{"directory: inner", "directory: outer", "1 of 1"}},
		{"hidden handler", handler(standard, "false", "outer"), folderConsumer + handler(standard, "true", "inner"), []string{"not directory: outer", "1 of 1"}},
		{"outer retries", handler("retry-message-error-handler", "true", "outer"), folderConsumer + handler(standard, "false", "inner"), []string{"0 of 1"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			result := imported(t, configFolder(t, "adapter.xml", channelXML(c.channel, c.workflow)), nil)
			expectAll(t, string(result.YAML)+result.Report(), c.want...)
		})
	}
}

func TestStylesheetInstructions(t *testing.T) {
	const imports = `<transform xmlns="http://www.w3.org/1999/XSL/Transform"><import href="a.xsl"/><sort case-order="upper-first"/></transform>`
	utf16 := "\xff\xfe" + strings.Join(strings.Split(imports, ""), "\x00") + "\x00"
	for instruction, want := range map[string]string{
		`&nbsp;<sort lang="de"/>`:                            "0 of 1",
		`<import href="utf16.xsl"/>`:                         "uses case-order",
		`<sort lang="de"/>`:                                  "uses lang in xsl:sort",
		`<value-of select="a" separator=","/>`:               "uses separator",
		"<value-of select=\"upper-case('\xfc')\"/>":          "calls upper-case",
		`<if test="str:replace(a) = 'max(' or $empty"/>`:     "1 of 1",
		`<output omit-xml-declaration="yes"/>`:               "trim_suffix",
		`<output omit-xml-declaration="yes" method="text"/>`: "not trim_suffix",
	} {
		folder := filepath.Dir(configFolder(t, "utf16.xsl", utf16, "a.xsl", `<?xml version="1.0" encoding="ISO-8859-1"?>
			<stylesheet xmlns="http://www.w3.org/1999/XSL/Transform" version="1.0">`+instruction+`</stylesheet>`))
		workflow := folderConsumer + `<service-collection class="xml-transform-service"><url>file:///` + strings.TrimPrefix(filepath.ToSlash(folder), "/") +
			`/a.xsl</url></service-collection>`
		result := imported(t, configFolder(t, "adapter.xml", channelXML("", workflow)), nil)
		expectAll(t, string(result.YAML)+result.Report(), want)
	}
}
