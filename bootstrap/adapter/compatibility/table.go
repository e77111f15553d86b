package compatibility

import "gopkg.in/yaml.v3"

// Default is a default that differs from the one at Base.
type Default struct {
	Level Level
	// Kind may be several kinds. Types are the names of the components or methods, separated by spaces; a workflow has none.
	Kind  Kind
	Types string
	// Option may be a path, such as retry.max, which applies only if the file has the mapping retry. Value is YAML.
	Option, Value string
	// When, if not nil, limits the default to the components whose options it accepts. Environment variables are not yet replaced.
	When func(options *yaml.Node) bool
}

// table has all defaults that depend on the level. docs/compatibility.md explains each row. The rows of a released level never change.
var table = []Default{
	// The results of 0.1.0 and 0.2.0.
	{V02, Service, "command", "temporary_exit_codes", "all", nil},
	{V02, Service, "xml", "form", "lossy", is("operator", "", "to_json")},
	{V02, Service, "xml", "if-none", "filter", is("operator", "split")},

	// Better defaults for new files.
}
