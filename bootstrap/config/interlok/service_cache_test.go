package interlok

import (
	"strings"
	"testing"
)

func serviceListXML(services ...string) string {
	return `<service-collection class="service-list"><services>` + strings.Join(services, "") + "</services></service-collection>"
}

func TestCaches(t *testing.T) {
	const (
		web      = `<consumer class="jetty-message-consumer"><path>/</path></consumer>`
		text     = `<value-translator class="string-payload-cache-translator"/>`
		latin1   = `<value-translator class="string-payload-cache-translator"><char-encoding>ISO-8859-1</char-encoding></value-translator>`
		shared   = `<connection class="shared-connection"><lookup-name>map</lookup-name></connection>`
		expiring = `<shared-components><connections><cache-connection><unique-id>map</unique-id><cache-instance class="expiring-map-cache"/>
			</cache-connection></connections></shared-components><channel-list>`
		ttl = "<time-to-live><unit>MILLISECONDS</unit><interval>2900</interval></time-to-live>"
	)
	own := func(kind, options string) string {
		return `<connection class="cache-connection"><cache-instance class="` + kind + `">` + options + "</cache-instance></connection>"
	}
	call := func(kind, options string) string {
		return "<" + kind + "><key>%message{k}</key>" + options + "</" + kind + ">"
	}
	ifExists := func(then string) string {
		return `<if-then-otherwise><condition class="exists-in-cache"><key>k</key>` + shared + `</condition><then><service class="service-list"><services>` +
			then + "</services></service></then></if-then-otherwise>"
	}
	ehcache, add, get := own("default-ehcache", ""), call(addToCache, shared+text), call(getFromCache, shared+text)
	for services, want := range map[string][]string{
		add: {"name: map operation: set key: ${! @k.not_null() } value:", "string() } charset: utf-8 idle: 1m max-entries: 1024", "empty after a takeover", "1 of 1"},
		call(addToCache, own("default-ehcache", ttl)+text):                                    {"name: ADAPTER_DEFAULT_CACHE", "ttl: 2s", "not max-entries", "1 of 1"},
		call(addToCache, own("default-ehcache", ttl)+text) + call(getFromCache, ehcache+text): {"other settings", "0 of 1"},
		call(addToCache, own("default-ehcache", "<cache-name>defined</cache-name>")+text):     {"ehcache.xml defines", "0 of 1"},
		call(addToCache, own("basic-jsr107-cache", "")+text):                                  {"shared or persistent", "0 of 1"},
		call(addToCache, own("expiring-map-cache", "")+text):                                  {"make it a shared connection", "0 of 1"},
		call(addToCache, shared+text+"<expiry>5</expiry>"):                                    {"<expiry> is not supported"},
		call(getFromCache, shared+latin1) + "<jetty-response-service/>":                       {"charset: iso-8859-1", "1 of 1"},
		call(getFromCache, shared+latin1) + "<json-to-metadata/>":                             {"directly before the response", "0 of 1"},
		ifExists(get) + add:                            {"operation: exists", "1 of 1"},
		ifExists("<stop-processing-service/>") + add:   {"its own duplicate", "0 of 1"},
		"<" + addToCache + "/><" + getFromCache + "/>": {"needs a cache-connection", "<key> is missing"},
	} {
		file := channelXML(`<consume-connection class="jetty-embedded-connection"/>`, web+serviceListXML(services))
		result := imported(t, configFolder(t, "adapter.xml", strings.Replace(file, "<channel-list>", expiring, 1), "ehcache.xml", `<cache name='defined'/>`), nil)
		expectAll(t, string(result.YAML)+result.Report(), want...)
	}
}
