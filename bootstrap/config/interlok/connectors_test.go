package interlok

import (
	"strings"
	"testing"
)

const nextWorkflow = "</standard-workflow><standard-workflow>"

// connectorCases are options and defaults of the connectors that are easy to mistake.
func connectorCases() []componentCase {
	const (
		classic = `class="jms-connection"><client-id>erp</client-id>
			<vendor-implementation class="basic-active-mq-implementation"><broker-url>tcp://a:61616</broker-url></vendor-implementation>`
		jms   = "<consume-connection " + classic + "</consume-connection><produce-connection " + classic + "</produce-connection>"
		kafka = `<consume-connection class="apache-kafka-connection"><config-builder class="kafka-simple-config-builder">
			<bootstrap-servers>k:9092</bootstrap-servers><group-id>g</group-id></config-builder></consume-connection>`
		sftp = `<produce-connection class="standard-sftp-connection"><known-hosts-file>hosts</known-hosts-file>
			<authentication class="sftp-password-authentication"><default-password>p</default-password></authentication></produce-connection>`
		database = `<connection class="jdbc-connection"><connect-url>jdbc:mysql://db/shop</connect-url></connection>`
		queue    = `<consumer class="jms-queue-consumer"><queue>in</queue>
			<message-translator class="text-message-translator"><move-jms-headers>true</move-jms-headers></message-translator></consumer>`
		toQueue  = `<producer class="jms-queue-producer"><queue>out</queue></producer>`
		topic    = `<consumer class="standard-apache-kafka-consumer"><topics>in</topics></consumer>`
		splitter = `<service-collection class="basic-message-splitter-service"><splitter class="no-op-splitter"/>`
		named    = `<producer class="fs-producer"><base-directory-url>out</base-directory-url>
			<filename-creator class="metadata-file-name-creator"><metadata-key>k</metadata-key></filename-creator></producer>`
		request = `<producer class="standard-http-producer"><url>http://h/</url><request-header-provider class="http-metadata-request-headers">
			<filter class="no-op-metadata-filter"/></request-header-provider></producer>`
	)
	subscription := func(name, options string) string {
		return `<consumer class="jms-consumer"><endpoint>jms:topic:t?subscriptionId=` + name + `</endpoint>` + options + `</consumer>`
	}
	parameter := func(kind, source, text string) string {
		name := "jdbc-" + kind + "-statement-parameter>"
		return "<" + name + "<query-type>" + source + "</query-type><query-string>" + text + "</query-string></" + name
	}
	query := func(options string) string {
		return folderConsumer + `<service-collection class="jdbc-data-query-service">` + database + "<statement>select ?</statement>" + options + "</service-collection>"
	}
	upload := func(endpoint string) string {
		return folderConsumer + `<service-collection class="amazon-s3-service"><connection class="amazon-s3-connection"><region>r</region><custom-endpoint>` + endpoint +
			`</custom-endpoint></connection><operation class="amazon-s3-upload"><bucket>b</bucket><object-name>a</object-name></operation></service-collection>`
	}
	return []componentCase{
		{"JMS id and group", jms, queue + toQueue, []string{"let id = @messageuniqueid | @understudy_uuid", "meta messageuniqueid = $id",
			"meta JMSXGroupID = @amqp_group_id", `group-id: ${! meta("JMSXGroupID")`, `m.key.has_prefix("amqp_escaped_")`, `m.value != ""`, "not priority:"}},
		{"JMS id of a piece", jms, queue + splitter + "<connection " + classic + "</connection>" + toQueue + "</service-collection>", []string{"let id = @understudy_uuid"}},
		{"JMS priority", jms, queue + `<producer class="jms-producer"><endpoint>jms:queue:out</endpoint></producer>`, []string{`priority: ${! meta("JMSPriority")`}},
		{"JMS without per-message-properties", jms, queue + `<producer class="jms-producer"><endpoint>jms:queue:out?priority=2</endpoint><priority>7</priority>
			<per-message-properties>false</per-message-properties></producer>`, []string{`priority: "7"`}},
		{"JMS delay", jms, queue + `<service-collection class="add-metadata-service"><metadata-element><key>AMQ_SCHEDULED_DELAY</key></metadata-element>
			</service-collection>` + toQueue, []string{"begins with AMQ_SCHEDULED", "0 of 1"}},
		{"ignored selector", jms, subscription("s", "<message-selector>a = 1</message-selector>"), []string{"Interlok ignores the selector", "0 of 1"}},
		{"two subscriptions", jms, subscription("s", "") + nextWorkflow + subscription("t", ""), []string{"the same client-id", "1 of 2"}},
		{"two members of a group", kafka, topic + nextWorkflow + topic, []string{"the same topic and group", "1 of 2"}},
		{"SFTP without a folder", sftp, folderConsumer + `<producer class="relaxed-ftp-producer"><ftp-endpoint>sftp://u@h</ftp-endpoint></producer>`, []string{"directory: / "}},
		{"S3 host", "", upload("<service-endpoint>store:9000</service-endpoint><signing-region>s</signing-region>"), []string{"url: https://store:9000 region: s"}},
		{"S3 without a signing region", "", upload("<service-endpoint>store</service-endpoint>"), []string{"url: https://s3.r.amazonaws.com", "only together"}},
		{"constant parameter", "", query(parameter("string", "constant", "%message{k}")), []string{`"%message{k}"`, "key-order: statement", "json_rows_to_xml"}},
		{"integer parameter", "", query(parameter("integer", "metadata", "k")), []string{"if value != null { value" + strings.TrimSuffix(wholeNumber, "int64()")}},
		{"id as a parameter", "", query(parameter("string", "id", "") + `<result-set-translator class="jdbc-first-row-metadata-translator"/>`), []string{"message_id"}},
		{"files of a splitter", "", folderConsumer + splitter + named + "</service-collection>", []string{"if-exists: fail-if-other", "not meta producedname"}},
		{"error as a header", "", folderConsumer + request, []string{"not ^error$", "after a redirect"}},
		{"our error as a header", "", folderConsumer + `<message-error-handler class="standard-processing-exception-handler">
			<processing-exception-service class="standalone-producer">` + request + "</processing-exception-service></message-error-handler>", []string{"^error$"}},
	}
}

func TestRepeatedServicesAreWrittenOnce(t *testing.T) {
	workflow := folderConsumer + `<service-collection class="payload-from-template"><template>a</template></service-collection>` + folderProducer
	text := string(imported(t, configFolder(t, "adapter.xml", channelXML("", workflow+nextWorkflow+workflow+nextWorkflow+workflow)), nil).YAML)
	for piece, want := range map[string]int{"meta originalname": 1, "&fs-metadata": 1, "*fs-metadata": 2, `root = "a"`: 3} {
		if strings.Count(text, piece) != want {
			t.Errorf("want %s %d times in:\n%s", piece, want, text)
		}
	}
}
