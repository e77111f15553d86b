package interlok

import (
	"slices"
	"strings"
)

// withConstants replaces each %message{key} in the text of an option, if an add-metadata-service has just set that key to a constant.
// That serves options which cannot depend on the message here. read returns the text of the constant.
func withConstants(option *element, text string, read func(*element) string) string {
	before := servicesBefore(option)
	return placeholder.ReplaceAllStringFunc(text, func(found string) string {
		if value := constantOf(before, placeholder.FindStringSubmatch(found)[1]); value != nil {
			return read(value)
		}
		return found
	})
}

// servicesBefore returns the services that always run, in this order, directly before the component that has the option.
func servicesBefore(option *element) []*element {
	var list *element
	var items []*element
	for e := option; e != nil && e.parent != nil && list == nil; e = e.parent {
		switch {
		case e.name == "producer" && workflowTable()[e.parent.kind()] != nil:
			if list = e.parent.child("service-collection"); list == nil || list.has("continue-on-fail") || list.has("enabled") {
				return nil
			}
			items = list.child("services").all()
		case e.kind() == "standalone-producer" || e.kind() == "json-transform-service":
			if e.parent.name != "services" {
				return nil
			}
			list, items = e.parent.parent, e.parent.children[:slices.Index(e.parent.children, e)]
		}
	}
	mayJump := func(e *element) bool { return routerTable()[e.kind()] != nil || e.kind() == "shared-service" }
	if list.kind() != "service-list" || slices.ContainsFunc(items, mayJump) {
		return nil
	}
	return items
}

// constantOf returns the element with the value that a key has after the services, or nil if that is not certain.
func constantOf(services []*element, key string) *element {
	if strings.HasPrefix(key, "%") || strings.HasPrefix(key, "$$") {
		return nil
	}
	for _, e := range slices.Backward(services) {
		switch e.kind() {
		case "log-message-service", "logging-service", "payload-from-template", "read-file-service":
		case "yaml-to-json":
			if e.child("target").kind() == "metadata-data-output-parameter" {
				return nil
			}
		case "add-metadata-service":
			for _, c := range e.each("metadata-element") {
				if c.text("key", "") != key {
					continue
				}
				value := c.child("value")
				if value == nil || !e.boolean("enabled", true) || !e.boolean("overwrite", true) || strings.ContainsAny(value.value, "%$\r\n") {
					return nil
				}
				return value
			}
		default:
			return nil
		}
	}
	return nil
}
