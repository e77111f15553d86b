package httpclient

import (
	"bytes"
	"encoding/json"
	"mime"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The options with which a call states what it means, and their values.
const (
	FieldOption     = "field"
	ReadsOnlyOption = "reads-only"

	ifMissingOption = "if-missing"
	ifMissingFail   = "fail"
	ifMissingEmpty  = "empty"
	ifMissingRetry  = "retry"

	IfUnsureOption = "if-unsure"
	IfUnsureHold   = "hold"
	ifUnsureRetry  = "retry"
)

// meaning is what the options say about a call.
type meaning struct {
	field, ifMissing string
	// readsOnly is set for a lookup, and keyless if the option says so: a receiver could repeat its first response to a POST with a key.
	readsOnly, keyless bool
	holdsUnsure        bool
}

func ifUnsureOption() component.Option {
	return component.Option{
		Name: IfUnsureOption, Type: component.TypeString, Choices: []string{ifUnsureRetry, IfUnsureHold}, Default: ifUnsureRetry,
		Doc: "Whether a write that may have arrived is repeated under its key, or [waits for an operator](http.md#receivers-that-ignore-keys). " +
			"For find or create, the default is `hold`.",
	}
}

func serviceMeaningOptions() []component.Option {
	return []component.Option{
		textOption(FieldOption, "The field that gets the response. The message must be a JSON object, and keeps its other fields."),
		{
			Name: ifMissingOption, Type: component.TypeString, Choices: []string{ifMissingFail, ifMissingEmpty, ifMissingRetry},
			Doc: "What a 404 means: that message fails, the response is `null`, or it is an outage. " +
				"The default is `fail` for a GET without `until`, and otherwise `retry`.",
		},
		{
			Name: ReadsOnlyOption, Type: component.TypeBool,
			Doc: "Whether the request is a [lookup](http.md#lookups), which changes nothing. By default GET and HEAD are, and so is a request with `until`.",
		},
		ifUnsureOption(),
	}
}

// readsOnly reports whether the service with these options is a lookup.
func readsOnly(options *component.Config) bool {
	if options.Has(ReadsOnlyOption) {
		return options.Bool(ReadsOnlyOption)
	}
	verb := options.String("verb")
	return verb == http.MethodGet || verb == http.MethodHead || options.String(UntilOption) != ""
}

// ifMissing returns what a 404 means for the service with these options.
func ifMissing(options *component.Config) string {
	switch {
	case options.Has(ifMissingOption):
		return options.String(ifMissingOption)
	case options.String("verb") == http.MethodGet && !options.Has(UntilOption):
		return ifMissingFail
	}
	return ifMissingRetry
}

func readServiceMeaning(options *component.Config) meaning {
	m := meaning{
		field: options.String(FieldOption), ifMissing: ifMissing(options),
		readsOnly: readsOnly(options), keyless: options.Bool(ReadsOnlyOption), holdsUnsure: options.String(IfUnsureOption) == IfUnsureHold,
	}
	if m.readsOnly && m.holdsUnsure {
		options.Errorf(IfUnsureOption, "applies only to a write; set reads-only: false if this request changes something")
	}
	return m
}

// missingMeans reports whether a status is a 404 for which if-missing has this value. The lists of statuses come first.
func (c *Client) missingMeans(value string, status int) bool {
	isListed := slices.Contains(c.dropOn, status) || slices.Contains(c.backoffOn, status)
	return status == http.StatusNotFound && c.ifMissing == value && !isListed
}

const jsonNull = "null"

// checkField returns an error unless all parts can take the response. It precedes the request, which may be a write.
func (c *Client) checkField(parts []*component.Message) error {
	for _, part := range parts {
		if c.field != "" && (firstByte(part.Content) != '{' || !json.Valid(part.Content)) {
			return contentFault("field: the content is no JSON object")
		}
	}
	return nil
}

// fieldValue returns a response as JSON. Any other text becomes a string.
func fieldValue(got *answer) ([]byte, error) {
	text := bytes.TrimPrefix(bodyAsText(got), []byte("\uFEFF"))
	switch first, declared := firstByte(text), declaresJSON(got.header); {
	case first == 0, got.missing:
		return []byte(jsonNull), nil
	case !utf8.Valid(text):
		return nil, ports.Inconclusive(contentFault("field: the response is no text in UTF-8, and names no other charset"))
	case (declared || first == '{' || first == '[') && json.Valid(text):
		return text, nil
	case declared:
		return nil, ports.Inconclusive(contentFault("field: the response is not valid JSON: %s", beginning([]byte(withoutCredentials(text, got.requestHeader)))))
	}
	return json.Marshal(string(text))
}

// firstByte returns the first byte that is no white space, or 0.
func firstByte(text []byte) byte {
	if text = bytes.TrimLeft(text, " \t\r\n"); len(text) > 0 {
		return text[0]
	}
	return 0
}

func mediaType(header http.Header) string {
	name, _, _ := mime.ParseMediaType(header.Get("Content-Type")) // it returns the type even if a parameter is invalid
	return name
}

func declaresJSON(header http.Header) bool {
	name := mediaType(header)
	return strings.HasSuffix(name, "/json") || strings.HasSuffix(name, "+json")
}
