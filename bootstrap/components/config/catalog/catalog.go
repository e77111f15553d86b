// Package catalog presents the descriptions of components: as the tables of the manual, and as a JSON Schema of the adapter file.
package catalog

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Entry describes one type of component.
type Entry struct {
	component.Spec
	// Benthos is set for a type that runs in Benthos. It can stand inside other such types.
	Benthos bool `json:"benthos,omitempty"`
	// Registered is set for a type in the registry of the public API. Only these declare capabilities.
	Registered bool `json:"registered,omitempty"`
	// Deprecated types still work, but are not listed.
	Deprecated bool `json:"deprecated,omitempty"`
	// Value is the type of what stands below the name. It is an object with the Options, except for types such as mapping and switch.
	Value component.Type `json:"value"`
}

// Types of options beside those of the public API.
const (
	// TypeAny is the API's type of that name. Here it also stands for options without a more precise description.
	TypeAny                   = component.TypeAny
	TypeNumber component.Type = "number"
	// TypeInput, TypeProcessor and TypeOutput are components inside one that runs in Benthos. With an "s" they are lists.
	TypeInput     component.Type = "input"
	TypeProcessor component.Type = "processor"
	TypeOutput    component.Type = "output"
	// TypeProducers is a list of any producers.
	TypeProducers component.Type = "producers"
)

// ValueOf returns Entry.Value for a registered type.
func ValueOf(spec component.Spec) component.Type {
	if spec.HasMembers {
		return TypeProducers
	}
	return component.TypeObject
}

// Guarantees returns the declared capabilities in words.
func Guarantees(spec component.Spec) (words []string) {
	can, condition := spec.Capabilities, ""
	if spec.HasMembers {
		condition = " if all of its producers do"
	}
	for _, capability := range []struct {
		declared bool
		text     string
	}{
		{can.Redelivers, "redelivers with the same id after a crash"},
		{can.Requeues, "requeues a failed message"},
		{can.SenderWaits, "its sender waits for the result"},
		{can.SharesWork, "can run on all nodes"},
		{can.RemovesDuplicates, "removes duplicates" + condition},
		{can.Fences, "fences old masters" + condition},
		{can.Pure, "has no side effects"},
		{can.Replies, "replies to the sender"},
	} {
		if capability.declared {
			words = append(words, capability.text)
		}
	}
	return words
}

// Flatten returns the options and those nested in them, each with its path as its name.
func Flatten(options []component.Option) (flat []component.Option) {
	for _, option := range options {
		flat = append(flat, option)
		for _, nested := range Flatten(option.Options) {
			nested.Name = option.Name + "." + nested.Name
			flat = append(flat, nested)
		}
	}
	return flat
}

// Default returns the default of an option as it can be written in YAML, "required", or "".
func Default(option component.Option) string {
	switch {
	case option.Required:
		return "required"
	case strings.ContainsFunc(option.Default, unicode.IsControl):
		return strconv.Quote(option.Default)
	}
	return option.Default
}

// Choices returns the values of an option that are worth naming. The empty one only stands for an unset option.
func Choices(option component.Option) []string {
	return slices.DeleteFunc(slices.Clone(option.Choices), func(choice string) bool { return choice == "" })
}

// FirstParagraph returns the first paragraph of a description on one line.
func FirstParagraph(doc string) string {
	paragraph, _, _ := strings.Cut(strings.TrimSpace(doc), "\n\n")
	return strings.Join(strings.Fields(paragraph), " ")
}

// link matches a link of Markdown, or of the AsciiDoc in Benthos's descriptions. One of the groups has its text.
var link = regexp.MustCompile(`\[([^\]]+)\]\([^)]+\)|(?:xref:|https?://)[^\s\[]+\[([^\]^]+)\^?\]|<<(?:[\w-]+, *)?([^>]+)>>`)

// Plain is FirstParagraph without the targets of links.
func Plain(doc string) string { return link.ReplaceAllString(FirstParagraph(doc), "$1$2$3") }
