package interlok

import (
	"regexp"
	"testing"
)

// componentCase is a workflow with the connections of its channel, and what its YAML and its report must contain.
type componentCase struct {
	name, channel, workflow string
	want                    []string
}

func componentCases() []componentCase {
	const (
		classic = `class="jms-connection"><user-name>shop</user-name><password>%env{PATH}</password><client-id>erp</client-id>
			<vendor-implementation class="basic-active-mq-implementation"><broker-url>failover:(tcp://a:61616,ssl://b:61616)</broker-url></vendor-implementation>`
		kafka = `class="apache-kafka-connection"><config-builder class="kafka-simple-config-builder"><bootstrap-servers>k:9092</bootstrap-servers>
			<group-id>g</group-id><compression-type>gzip</compression-type></config-builder>`
		sftp = `class="standard-sftp-connection"><default-user-name>u</default-user-name><known-hosts-file>hosts</known-hosts-file>
			<authentication class="sftp-key-authentication"><private-key-filename>id</private-key-filename></authentication>`
		jetty = `<consume-connection class="jetty-http-connection"><port>81</port></consume-connection>`
	)
	both := func(connection string) string {
		return "<consume-connection " + connection + "</consume-connection><produce-connection " + connection + "</produce-connection>"
	}
	files := func(options string) string {
		return `<consumer class="fs-consumer"><base-directory-url>file:///in%20box</base-directory-url>` + options + `</consumer>`
	}
	named := func(format string) string {
		return folderConsumer + `<producer class="fs-producer"><base-directory-url>out</base-directory-url><create-dirs>true</create-dirs>
			<filename-creator class="formatted-filename-creator"><filename-format>` + format + `</filename-format></filename-creator></producer>`
	}
	cron := func(expression string) string {
		return `<consumer class="polling-trigger"><poller class="quartz-cron-poller"><cron-expression>` + expression + `</cron-expression></poller></consumer>`
	}
	handler := func(kind, options string) string {
		return `<message-error-handler class="` + kind + `">` + options + `<processing-exception-service class="standalone-producer">` + folderProducer +
			`</processing-exception-service></message-error-handler>`
	}
	return []componentCase{
		{"selection of files", "", files(`<filter-expression>a.xml</filter-expression><wip-suffix>.busy</wip-suffix><file-sorter class="fs-sort-size-descending"/>
			<quiet-interval><unit>MINUTES</unit><interval>2</interval></quiet-interval>`),
			[]string{"directory: /in box", "filter: regexp:^(?:a", "min-age: 2m", `exclude: regexp:\.busy$`, "order: size direction: down", "poll: 20s"}},
		{"files per poll", "", files("<max-messages-per-poll>5</max-messages-per-poll>"), []string{"throttle: count: 5 per: 20s burst: 5"}},
		{"wildcards", "", files(`<file-filter-imp>org.apache.commons.io.filefilter.WildcardFileFilter</file-filter-imp><filter-expression>[a]*</filter-expression>`),
			[]string{`filter: regexp:^\[a\].*$`}},
		{"folder at night", "", files(`<poller class="quartz-cron-poller"><cron-expression>0 0 2 * * ?</cron-expression></poller>`), []string{"only at certain times"}},
		{"name with the time", "", named("%s_%tY%&lt;tm%%"), []string{`now().(t -> @understudy_uuid + "_" + t.ts_strftime("%Y%m") + "%")`}},
		{"name with the id", "", named("o-%1$s.xml"), []string{`name: o-${! meta("message-id").uuid_v5("url") }.xml`, "not services"}},
		{"name with a width", "", named("%10s"), []string{"the conversion %10s is not supported"}},
		{"missing folder", "", folderConsumer + `<producer class="fs-producer"><base-directory-url>out</base-directory-url></producer>`,
			[]string{"- produce: fs: directory: out", "producer: drop: {}"}},
		{"weekdays", "", cron("0 0/5 8 ? * 2-6,1 *"), []string{"schedule: 0 0/5 8 ? * MON-FRI,SUN"}},
		{"last day", "", cron("0 0 8 L * ?"), []string{"0 of 1"}},
		{"nearest handler", handler("standard-processing-exception-handler", ""), folderConsumer + handler("retry-message-error-handler", "<retry-limit>2</retry-limit>"),
			[]string{"retry: max: 2 delay: 10m factor: 1 steps: all", "on-error: original: true producer: fs:", "left out"}},
		{"null handler hides the channel's", handler("standard-processing-exception-handler", ""),
			folderConsumer + `<message-error-handler class="null-processing-exception-handler"/>`, []string{"on-error: store"}},
		{"handler that writes nothing", "", folderConsumer + `<message-error-handler class="standard-processing-exception-handler">
			<processing-exception-service class="jetty-response-service"/></message-error-handler>`, []string{"reject: ${! @error }"}},
		{"request without a reply", jetty, `<consumer class="jetty-message-consumer"><path>/</path><methods>put, post</methods></consumer>`,
			[]string{"acknowledge: late", "address: 0.0.0.0:81 path: /* allowed_verbs: [PUT, POST]", "headers: false"}},
		{"HTTP login", "", folderConsumer + `<producer class="standard-http-producer"><url>http://h/</url><authenticator class="http-configured-username-password">
			<username>u</username><password>PW:c2VjcmV0</password></authenticator></producer>`, []string{"begins with PW:", "not c2VjcmV0"}},
		{"JMS", both(classic), `<consumer class="jms-consumer"><endpoint>jms:topic:new?subscriptionId=s</endpoint><message-selector>a = 1</message-selector>
			<defer-consumer-creation-to-vendor>true</defer-consumer-creation-to-vendor></consumer>
			<producer class="jms-producer"><endpoint>jms:queue:out?priority=7&amp;timeToLive=1000</endpoint><message-translator class="bytes-message-translator"/></producer>`,
			[]string{"- amqp://a:${AMQP_PORT:5672} - amqps://b:", `password: "${PATH}"`, "topic: new subscription: s client-id: erp selector: a = 1",
				`queue: out body: bytes priority: "7" ttl: 1s`, "1 of 1"}},
		{"JMS parameter", both(classic), `<consumer class="jms-consumer"><endpoint>jms:queue:in?noLocal=true</endpoint></consumer>`, []string{"noLocal=true are not supported"}},
		{"Kafka", both(kafka), `<consumer class="standard-apache-kafka-consumer"><topics>in</topics></consumer>
			<producer class="standard-apache-kafka-producer"><topic>out</topic><record-key>k</record-key></producer>`,
			[]string{"topic: in group: g start: latest", "topic: out key: k metadata: [] compression: gzip", "1 of 1"}},
		{"SFTP", both(sftp), `<consumer class="ftp-consumer"><ftp-endpoint>sftp://h/in</ftp-endpoint><proc-directory>done</proc-directory></consumer>
			<producer class="relaxed-ftp-producer"><ftp-endpoint>sftp://v@h:2222/out</ftp-endpoint></producer>`,
			[]string{"url: sftp://h:22 user: u directory: /in/work known-hosts: hosts key-file: id", "archive: /in/done", "url: sftp://h:2222 user: v directory: /out", "1 of 1"}},
		{"S3", "", folderConsumer + `<service-collection class="amazon-s3-service"><connection class="amazon-s3-connection"><region>eu-west-1</region></connection>
			<operation class="amazon-s3-upload"><bucket>b</bucket><object-name>a/b</object-name></operation></service-collection>`,
			[]string{"produce: s3: url: https://s3.eu-west-1.amazonaws.com region: eu-west-1 bucket: b name: a/b subfolders: true if-exists: replace"}},
	}
}

func TestComponents(t *testing.T) {
	for _, c := range append(componentCases(), connectorCases()...) {
		t.Run(c.name, func(t *testing.T) {
			result := imported(t, configFolder(t, "adapter.xml", channelXML(c.channel, c.workflow)), nil)
			expectAll(t, string(result.YAML)+result.Report(), c.want...)
		})
	}
}

// Whichever option is missing, the translation does not panic, and a result with a gap does not load.
func TestMissingOptions(t *testing.T) {
	option := regexp.MustCompile(`<[\w-]+>[^<]*</[\w-]+>|<[\w-]+ class="[\w-]+"/>| class="[\w-]+"`)
	for _, c := range componentCases() {
		text := channelXML(c.channel, c.workflow)
		for _, at := range option.FindAllStringIndex(text, -1) {
			imported(t, configFolder(t, "adapter.xml", text[:at[0]]+text[at[1]:]), nil)
		}
	}
}

// A workflow that has no use for the channel's connection does not hide its gaps from the others.
func TestConnectionOfSeveralWorkflows(t *testing.T) {
	text := channelXML(`<consume-connection class="jetty-http-connection"><security-handler/></consume-connection>`,
		`<consumer class="odd"/></standard-workflow><standard-workflow><consumer class="jetty-message-consumer"><path>/a</path></consumer>`)
	expectAll(t, imported(t, configFolder(t, "adapter.xml", text), nil).Report(), "<security-handler> is not supported 0 of 2")
}

func TestJDBCConnections(t *testing.T) {
	for url, want := range map[string]string{
		"jdbc:postgresql://db:5432/shop?ssl=true&amp;currentSchema=eu": "url: postgres://a%40b:${PATH|urlencode}@db:5432/shop?search_path=eu&sslmode=verify-full",
		"jdbc:mariadb://db/shop?useSSL=false":                          "url: mysql://a%40b:${PATH|urlencode}@db/shop",
		"jdbc:mysql://db/shop?zeroDateTimeBehavior=round":              "zeroDateTimeBehavior is not supported",
		"jdbc:derby:shop": "this database is not supported",
	} {
		e, err := parseXML("a.xml", []byte(`<jdbc-connection><connect-url>`+url+`</connect-url><username>a@b</username><password>%env{PATH}</password></jdbc-connection>`))
		if err != nil {
			t.Fatal(err)
		}
		text, err := render(sqlConnection(&scope{}, e))
		if err != nil {
			t.Fatal(err)
		}
		expectAll(t, string(text)+(&Result{Findings: collect(e, nil)}).Report(), want)
	}
}
