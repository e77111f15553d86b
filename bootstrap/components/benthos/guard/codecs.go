package guard

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
)

// scanningInputs are the inputs, and the option of http_client, that split a stream into lines unless they have a scanner or a codec.
var scanningInputs = []string{"file", "socket", "socket_server", "stdin", "stream"}

// textScanners are the scanners of Benthos that read text. The scanner csv checks its text itself.
var textScanners = []string{"lines", "re_match", "json_array", "json_documents"}

// guardScanners returns a copy of an input, the value of a key, with a guard around each scanner that reads text.
func guardScanners(key string, node *yaml.Node) *yaml.Node {
	if isProcessorList(key, node) {
		return node
	}
	if kind, _ := typeOf(node); (key == "scanner" || key == "into") && slices.Contains(textScanners, kind) {
		return mapping(pluginName, mapping(guardedField, node))
	}
	if slices.Contains(scanningInputs, key) && node.Kind == yaml.MappingNode {
		node = withScanner(node)
	}
	out := *node
	out.Content = slices.Clone(node.Content)
	i := 0
	for inner, child := range children(key, node) {
		if node.Kind == yaml.MappingNode {
			i++
		}
		out.Content[i] = guardScanners(inner, child)
		i++
	}
	return &out
}

// withScanner returns the options of an input with the scanner that its default or its older option codec stands for. Codecs cannot be
// wrapped. One without an equivalent stays, and Received checks its results.
func withScanner(options *yaml.Node) *yaml.Node {
	scanner := mapping("lines", mapping())
	if codec := document.Value(options, "codec"); codec != nil {
		limit := document.Value(options, "max_buffer")
		if limit == nil || limit.Value == "0" {
			limit = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: "1000000"} // the default of max_buffer
		}
		lineBreaks := options
		for _, key := range []string{"scanner", "csv", "line_breaks"} {
			if lineBreaks != nil {
				lineBreaks = document.Value(lineBreaks, key)
			}
		}
		scanner = scannerOf(codec.Value, limit, lineBreaks)
	} else if document.Value(options, "scanner") != nil {
		return options
	}
	if scanner == nil {
		return options
	}
	out := document.Omit(options, "codec", "scanner")
	out.Content = append(out.Content, scalar("scanner"), scanner)
	return out
}

// scannerOf returns the scanner for a codec, or nil. limit is the size of the largest message. lineBreaks, if not nil, is the
// option of the scanner csv, which a codec cannot express.
func scannerOf(codec string, limit, lineBreaks *yaml.Node) *yaml.Node {
	if codec == "csv-gzip" || codec == "tar-gzip" {
		codec = "gzip/" + strings.TrimSuffix(codec, "-gzip")
	}
	if first, rest, chained := strings.Cut(codec, "/"); chained {
		inner := scannerOf(rest, limit, lineBreaks)
		switch {
		case inner == nil:
		case first == "gzip", first == "pgzip":
			return mapping("decompress", mapping("algorithm", first, "into", inner))
		case first == "skipbom":
			return mapping("skip_bom", mapping("into", inner))
		}
		return nil
	}
	name, argument, hasArgument := strings.Cut(codec, ":")
	switch {
	case hasArgument && argument == "":
	case codec == "all-bytes":
		return mapping("to_the_end", mapping())
	case codec == "tar":
		return mapping("tar", mapping())
	case codec == "lines":
		return mapping("lines", mapping("max_buffer_size", limit))
	case name == "delim" && hasArgument:
		return mapping("lines", mapping("max_buffer_size", limit, "custom_delimiter", argument))
	case name == "regex" && hasArgument:
		return mapping("re_match", mapping("max_buffer_size", limit, "pattern", argument))
	case name == "csv", name == "csv-safe":
		options := mapping()
		if hasArgument {
			options = mapping("custom_delimiter", argument)
		}
		if name == "csv-safe" {
			options.Content = append(options.Content, scalar("continue_on_error"), &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: "true"})
		}
		if lineBreaks != nil {
			options.Content = append(options.Content, scalar("line_breaks"), lineBreaks)
		}
		return mapping("csv", options)
	}
	return nil
}
