package catalog

import (
	"slices"

	"github.com/understudy-ha/understudy/plugins/component"
)

// httpOptions returns the tables of the pages about HTTP by their names. These components share many options, across kinds and names,
// and a table leaves out the rows for which its page refers to another.
func httpOptions(entries []Entry, server []component.Option) map[string][]component.Option {
	of := func(kind component.Kind, name string) []component.Option {
		return entries[slices.IndexFunc(entries, func(e Entry) bool { return e.Kind == kind && e.Name == name })].Options
	}
	consumer, producer := of(component.KindConsumer, "http"), of(component.KindProducer, "http")
	sending, calling := ManualOptions(producer), ManualOptions(of(component.KindService, "http"))
	onlySending := withoutRows(sending, calling)
	logins := slices.DeleteFunc(slices.Clone(producer), func(o component.Option) bool { return !isHTTPLogin(o) })
	verified := innerOptions(consumer, "signature")
	return map[string][]component.Option{
		"server":    server,
		"consumer":  collapsed(consumer, "signature"),
		"requests":  withoutRows(sending, onlySending),
		"producer":  onlySending,
		"service":   withoutRows(calling, sending),
		"polling":   withoutRows(ManualOptions(of(component.KindConsumer, "http_client")), sending),
		"file":      withoutRows(ManualOptions(of(component.KindConsumer, "http_file")), slices.Concat(sending, ManualOptions(of(component.KindConsumer, "s3")))),
		"logins":    collapsed(logins, "session"),
		"session":   innerOptions(producer, "session"),
		"verifying": verified,
		"signing":   withoutRows(innerOptions(producer, "signature"), verified),
	}
}

// withoutRows returns the options that a table of the others would not show in the same way.
func withoutRows(options, others []component.Option) []component.Option {
	return slices.DeleteFunc(slices.Clone(options), func(option component.Option) bool {
		i := indexOf(others, option.Name)
		return i >= 0 && optionTable(others[i:i+1]) == optionTable([]component.Option{option})
	})
}

// collapsed returns the options without the inner ones of one object, which has a table of its own.
func collapsed(options []component.Option, name string) []component.Option {
	options = slices.Clone(options)
	options[indexOf(options, name)].Options = nil
	return options
}

func innerOptions(options []component.Option, name string) []component.Option {
	return options[indexOf(options, name)].Options
}

func indexOf(options []component.Option, name string) int {
	return slices.IndexFunc(options, func(o component.Option) bool { return o.Name == name })
}
