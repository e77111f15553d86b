package compatibility

import "gopkg.in/yaml.v3"

// inBenthosFile is the column of the texts of a Benthos file. Unlike a comment or a tag, it survives copies and is in no digest.
const inBenthosFile = -2

// MarkBenthos marks the values of a Benthos file, whose mappings keep their results at every level.
func MarkBenthos(node *yaml.Node) {
	for i, child := range node.Content {
		if MarkBenthos(child); child.Kind == yaml.ScalarNode && (node.Kind != yaml.MappingNode || i%2 == 1) {
			child.Column = inBenthosFile
		}
	}
}

// IsBenthos reports whether MarkBenthos has marked a value.
func IsBenthos(value *yaml.Node) bool { return value.Column == inBenthosFile }

// isOwnArchive accepts the options of an unarchive for files, unless it is in a Benthos file.
func isOwnArchive(options *yaml.Node) bool {
	return is("format", "zip", "tar")(options) && !IsBenthos(valueOf(options, "format"))
}

// isOwnProgram accepts the options of a subprocess, unless it is in a Benthos file.
func isOwnProgram(options *yaml.Node) bool {
	name := valueOf(options, "name")
	return name != nil && !IsBenthos(name)
}
