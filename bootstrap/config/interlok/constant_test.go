package interlok

import "testing"

func TestConstantDestinations(t *testing.T) {
	const (
		connection = `class="jms-connection"><vendor-implementation class="basic-active-mq-implementation"><broker-url>tcp://a:61616</broker-url></vendor-implementation>`
		producer   = `<producer class="jms-queue-producer"><queue>to.%message{q}</queue></producer>`
		standalone = "<standalone-producer><connection " + connection + "</connection>" + producer + "</standalone-producer>"
		refused    = "depends on the message"
	)
	add := func(key, value, options string) string {
		return "<add-metadata-service>" + options + "<metadata-element><key>" + key + "</key><value>" + value + "</value></metadata-element></add-metadata-service>"
	}
	constant := add("q", "a", "")
	for services, want := range map[string]string{
		constant + add("q", "b", "") + add("other", "c", "") + "<log-message-service/>": "queue: to.b",
		constant + add("q", "b", "<overwrite>false</overwrite>"):                        refused,
		constant + add("q", "b", "<enabled>false</enabled>"):                            refused,
		constant + "<json-to-metadata/>":                                                refused,
		"<metadata-exists-branching-service/>" + constant:                               refused,
		add("q", "%message{k}", ""):                                                     refused,
		add("q", "$UNIQUE_ID$", ""):                                                     refused,
	} {
		for _, workflow := range []string{serviceListXML(services) + producer, serviceListXML(services, standalone, add("q", "later", ""))} {
			file := channelXML("<produce-connection "+connection+"</produce-connection>", folderConsumer+workflow)
			result := imported(t, configFolder(t, "adapter.xml", file), nil)
			expectAll(t, string(result.YAML)+result.Report(), want)
			if result.Complete() == (want == refused) {
				t.Errorf("%s:\n%s", workflow, result.Report())
			}
		}
	}
}
