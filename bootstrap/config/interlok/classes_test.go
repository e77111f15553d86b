package interlok

import (
	"strings"
	"testing"
)

func pairXML(key, value string) string {
	return "<key-value-pair><key>" + key + "</key><value>" + value + "</value></key-value-pair>"
}

func TestDetailsOfJavaClasses(t *testing.T) {
	run := func(services string) string { return folderConsumer + listXML(services) }
	pooled := func(option, key, value string) string {
		return run(`<jdbc-raw-data-capture-service><statement>DELETE FROM t</statement><connection class="advanced-jdbc-pooled-connection">
			<connect-url>jdbc:postgresql://h/d?currentSchema=a</connect-url><` + option + ">" + pairXML(key, value) + "</" + option +
			"></connection></jdbc-raw-data-capture-service>")
	}
	twice := func(name string) string {
		const start, end = "<http-configured-request-headers><headers>", "</headers></http-configured-request-headers>"
		return run(`<http-request-service><url>http://h/</url><request-header-provider class="http-composite-request-headers">` +
			start + pairXML(name, "a") + end + start + pairXML(strings.ToLower(name), "b") + end + "</request-header-provider></http-request-service>")
	}
	const request = `<standalone-producer><producer class="okhttp-http-producer"><url>http://h/</url></producer></standalone-producer>`
	const upload = `<amazon-s3-service><connection class="amazon-s3-connection"><region>r</region></connection>
		<operation class="amazon-s3-upload"><bucket>b</bucket><object-name>n</object-name></operation></amazon-s3-service>`
	const forget = `<remove-key-from-cache><key>k</key><connection class="cache-connection">
		<cache-instance class="basic-jsr107-cache"><cache-name>n</cache-name></cache-instance></connection></remove-key-from-cache>`
	for _, c := range []componentCase{
		{"size of a pool", "", pooled("connection-pool-properties", "maxPoolSize", "3"), []string{"connections: 3", "1 of 1"}},
		{"user of a pool", "", pooled("connection-pool-properties", "overrideDefaultUser", "u"), []string{"the login", "0 of 1"}},
		{"two schemas", "", pooled("connection-properties", "currentSchema", "b"), []string{"another value for currentSchema", "0 of 1"}},
		{"repeated header", "", twice("Accept"), []string{"Accept: a, b", "1 of 1"}},
		{"repeated cookie", "", twice("Cookie"), []string{"only one value", "0 of 1"}},
		{"OkHttp", "", run(request), []string{"not adphttpresponse", "1 of 1"}},
		{"upload", "", run(upload), []string{"not Content-Encoding", "1 of 1"}},
		{"upload with a charset", "", run(request + upload), []string{"no Content-Encoding", "1 of 1"}},
		{"Apache by its class", "", run(`<service class="com.adaptris.core.http.apache.HttpRequestService"><url>http://h/</url></service>`),
			[]string{"keep_content: true", "1 of 1"}},
		{"log of a large file", "", strings.Replace(run("<log-message-service/>"), "fs-consumer", "large-fs-consumer", 1),
			[]string{"kept in memory", "not content() }", "1 of 1"}},
		{"pieces of JSON", "", run(`<advanced-message-splitter-service><splitter class="json-array-splitter"/></advanced-message-splitter-service>`),
			[]string{"order of keys", "1 of 1"}},
		{"JSR 107 in memory", "", run(forget + forget), []string{"name: jsr107-n", "1 of 1"}},
		{"Google", "", run(`<get-oauth-token><access-token-builder class="google-cloud-access-token-builder"><credentials class="key-file-credentials">
			<scope>s</scope><json-key-file>file:///./key.json</json-key-file></credentials></access-token-builder></get-oauth-token>
			<http-request-service><url>http://h/</url><authenticator class="http-metadata-authorization-header">
			<metadata-key>Authorization</metadata-key></authenticator></http-request-service>`), []string{"key.json scopes: [s]", "1 of 1"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			result := imported(t, configFolder(t, "adapter.xml", channelXML(c.channel, c.workflow)),
				map[string]string{"sysprop.javax.cache.spi.CachingProvider": "org.jsr107.ri.spi.RICachingProvider"})
			expectAll(t, string(result.YAML)+result.Report(), c.want...)
		})
	}
}

func TestVariablesInCDATAAndIncludes(t *testing.T) {
	const mixed, include = "<template>\xfc${v}<![CDATA[${v}]]>${v}</template>", `<xi:include href="config/t.xml"/>`
	for _, c := range [][3]string{
		{"variableSubstitution", mixed, `"ü&&amp;&"`},
		{"systemProperties", mixed, `"ü<&lt;<"`},
		{"xinclude:variableSubstitution", mixed, `"ü&&&"`},
		{"variableSubstitution", "<template><![CDATA[${tag}]]></template>", "1 of 1"},
		{"xinclude:variableSubstitution", include, `"outer&"`},
		{"xinclude:variableSubstitution", include, "not in an included file"},
		{"variableSubstitution:xinclude", include, "in an included file"},
	} {
		file := configFolder(t, "adapter.xml", `<?xml version="1.0" encoding="ISO-8859-1"?>`+channelXML("", `<consumer class="polling-trigger">`+c[1]+"</consumer>"),
			"v.properties", "v=&amp;\ntag=<a/>", "t.xml", "<template>outer${v}</template>", "config/t.xml", "<template>inner</template>")
		result := imported(t, file, map[string]string{"preProcessors": c[0], "variable-substitution.properties.url": "v.properties", "sysprop.v": "&lt;"})
		expectAll(t, string(result.YAML)+result.Report(), c[2])
	}
}
