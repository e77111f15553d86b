package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/internal/warning"
	"github.com/understudy-ha/understudy/plugins/component"
)

// generated matches a generated table with the comment before it, which names what the table shows:
//
//	<!-- generated: options sql common -->      the options that all kinds of sql have alike
//	<!-- generated: options sql producer -->    the other options of the producer
//	<!-- generated: options fs producer with s3 -->    those of them that s3 has too; "without s3" is the rest
//	<!-- generated: options sql service without producer -->    the same, compared with another kind of sql
//	<!-- generated: http logins -->             one of the tables of httpOptions
//	<!-- generated: guarantees -->              what a takeover and an old master can cause, from the declarations
//	<!-- generated: warnings -->                the warnings of the check
var generated = regexp.MustCompile(`(?m)^<!-- generated: ([\w -]+) -->\n\n?(?:\|.*\n)*`)

// Refresh returns a page of the manual with its generated tables made from the entries, and from the options of adapter.http.
func Refresh(page string, entries []Entry, server []component.Option) (string, error) {
	var errs []error
	page = generated.ReplaceAllStringFunc(page, func(old string) string {
		what := generated.FindStringSubmatch(old)[1]
		var table string
		if words := strings.Fields(what); what == "guarantees" {
			table = guaranteeTable(entries)
		} else if what == "warnings" {
			table = warningTable()
		} else if len(words) == 2 && words[0] == "http" {
			table = optionTable(httpOptions(entries, server)[words[1]])
		} else if len(words) == 3 && words[0] == "options" {
			table = optionTable(optionsOf(entries, words[1], words[2]))
		} else if len(words) == 5 && words[0] == "options" {
			others := comparedOptions(entries, words[1], words[2], words[4])
			table = optionTable(slices.DeleteFunc(optionsOf(entries, words[1], words[2]), func(option component.Option) bool {
				return hasOption(others, option) != (words[3] == "with")
			}))
		}
		if table == "" {
			errs = append(errs, fmt.Errorf("cannot generate %q", what))
		}
		return "<!-- generated: " + what + " -->\n\n" + table
	})
	return page, errors.Join(errs...)
}

// comparedOptions returns the options with which those of one kind of a component are compared. other is a component or a kind.
func comparedOptions(entries []Entry, name, kind, other string) []component.Option {
	if other == "consumer" || other == "producer" {
		return optionsOf(entries, name, other)
	}
	if options := optionsOf(entries, other, kind); len(options) > 0 {
		return options
	}
	// The other side of a pair with two names, such as imap and smtp.
	return slices.Concat(optionsOf(entries, other, "consumer"), optionsOf(entries, other, "producer"))
}

// optionsOf returns the options that all kinds of a component share, for the kind "common", or else the other options of one kind.
func optionsOf(entries []Entry, name, kind string) (options []component.Option) {
	kinds := slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return e.Name != name || e.Benthos && string(e.Kind) != kind })
	for i := range kinds {
		kinds[i].Options = ManualOptions(kinds[i].Options)
	}
	isCommon := func(option component.Option) bool {
		return len(kinds) > 1 && !slices.ContainsFunc(kinds, func(e Entry) bool { return !hasOption(e.Options, option) })
	}
	for i, entry := range kinds {
		for _, option := range entry.Options {
			if common := isCommon(option); common && kind == "common" && i == 0 || !common && kind == string(entry.Kind) {
				options = append(options, option)
			}
		}
	}
	return options
}

// isHTTPLogin reports whether an option is one of those for logins and TLS that all HTTP clients share. The manual has one table of them.
func isHTTPLogin(option component.Option) bool {
	if option.Type == component.TypeObject {
		return slices.Contains([]string{"basic_auth", "oauth2", "oauth", "jwt", "session", "tls"}, option.Name)
	}
	return option.Name == "bearer_token"
}

// hasOneValue reports whether an option accepts only its default, so that nobody needs to know it.
func hasOneValue(option component.Option) bool {
	return slices.Contains([]string{"padded-headers", "retry_rejected", "special-values", "trim-quoted", "zoned-times"}, option.Name)
}

// describedElsewhere names the objects whose description refers to another table, or to Benthos, for their inner options.
var describedElsewhere = []string{"csv", "xlsx", "fixed", "edi", "signature", "batching", "stream"}

// ManualOptions returns the options that the generated table of a component shows.
func ManualOptions(options []component.Option) []component.Option {
	options = slices.DeleteFunc(slices.Clone(options), func(o component.Option) bool { return isHTTPLogin(o) || hasOneValue(o) })
	for i := range options {
		if slices.Contains(describedElsewhere, options[i].Name) {
			options[i].Options = nil
		}
		options[i].Options = ManualOptions(options[i].Options)
	}
	return options
}

func hasOption(options []component.Option, option component.Option) bool {
	return slices.ContainsFunc(options, func(other component.Option) bool { return reflect.DeepEqual(option, other) })
}

func optionTable(options []component.Option) string {
	if len(options) == 0 {
		return ""
	}
	var table strings.Builder
	table.WriteString("| option | type | default | meaning |\n|---|---|---|---|\n")
	for _, option := range Flatten(options) {
		kind, standard := string(option.Type), Default(option)
		if len(option.Choices) > 0 {
			kind = "`" + strings.Join(Choices(option), "`, `") + "`"
		}
		if standard != "" && !option.Required {
			standard = "`" + standard + "`"
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s |\n", option.Name, kind, cmp.Or(standard, "unset"), strings.ReplaceAll(option.Doc, "|", `\|`))
	}
	return table.String()
}

func warningTable() string {
	var table strings.Builder
	table.WriteString("| class | warning |\n|---|---|\n")
	for _, class := range []warning.Class{warning.Style, warning.Speed, warning.Availability, warning.ChosenRisk} {
		for _, row := range warning.Rows() {
			switch {
			case row.Class != class:
			case class.Harms():
				fmt.Fprintf(&table, "| [%s](exceptions.md#%s) | %s |\n", class, row.Section, row.What)
			default:
				fmt.Fprintf(&table, "| %s | %s |\n", class, row.What)
			}
		}
	}
	return table.String()
}
