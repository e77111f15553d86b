package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/config/catalog"
	"github.com/understudy-ha/understudy/plugins/component"
)

const componentsHelp = `Lists the consumers, services and producers that an adapter file can have. With a name it shows the options of that component,
or explains that function or method of Bloblang. Any other word, such as postgres, is searched for in the descriptions.
"components bloblang" lists all functions and methods.

--schema prints a JSON Schema of the adapter file, with which an editor completes and checks it.`

// pluginComponents calls use with the components of the configured plugins, which run for that time.
type pluginComponents func(ctx context.Context, use func(*component.Registry) error) error

// describedComponent is a component in the output of the command.
type describedComponent struct {
	catalog.Entry
	// NewestDefaults is always empty. Scripts written for 0.8.0 look a default up there first.
	NewestDefaults struct{} `json:"newestDefaults"`
}

// newComponentsCommand describes components; it asks no node.
func newComponentsCommand(withComponents pluginComponents) *cobra.Command {
	var output outputFlag
	var asJSON, schema bool
	cmd := &cobra.Command{
		Use: "components [NAME]", Short: "list, search or explain components and the functions of Bloblang", Long: componentsHelp,
		Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, names []string) error {
			if schema && len(names) > 0 {
				return usageError{errors.New("--schema describes the whole adapter file; leave out the name")}
			}
			return withComponents(cmd.Context(), func(registry *component.Registry) error {
				factory, err := components.New(components.Options{Registry: registry})
				if err == nil {
					err = describeComponents(cmd.OutOrStdout(), factory, names, asJSON || output.json(), schema)
				}
				return errors.Join(err, factory.Close(cmd.Context()))
			})
		},
	}
	output.add(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, "short for --output json")
	cmd.Flags().BoolVar(&schema, "schema", false, "print a JSON Schema of the adapter file")
	return cmd
}

func describeComponents(w io.Writer, factory *components.Factory, names []string, asJSON, schema bool) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	if schema {
		described, err := factory.Schema()
		if err != nil {
			return err
		}
		return encoder.Encode(described)
	}
	all, err := referenceOf(factory)
	if err != nil {
		return err
	}
	found, detailed, err := all.lookUp(strings.Join(names, ""))
	switch {
	case err != nil:
		return err
	case asJSON:
		return encoder.Encode(found)
	case detailed:
		return found.printDetails(w)
	}
	return found.printList(w)
}

func firstSentence(text string) string {
	if sentence, _, more := strings.Cut(text, ". "); more {
		return sentence + "."
	}
	return text
}

func printComponent(w io.Writer, entry describedComponent, separated bool) error {
	var head strings.Builder
	if separated {
		head.WriteString("\n")
	}
	fmt.Fprintf(&head, "%s %s: %s\n", entry.Kind, entry.Name, entry.Summary)
	if guarantees := catalog.Guarantees(entry.Spec); len(guarantees) > 0 {
		fmt.Fprintf(&head, "guarantees: %s\n", strings.Join(guarantees, "; "))
	}
	if entry.Value != component.TypeObject {
		fmt.Fprintf(&head, "value: %s\n", entry.Value)
	}
	if _, err := io.WriteString(w, head.String()); err != nil || len(entry.Options) == 0 {
		return err
	}
	t := table{titles: []string{"OPTION", "TYPE", "DEFAULT", "MEANING"}, heads: 1}
	for _, option := range catalog.Flatten(entry.Options) {
		meaning := catalog.Plain(option.Doc)
		if len(option.Choices) > 0 {
			meaning = strings.TrimSpace("One of " + strings.Join(catalog.Choices(option), ", ") + ". " + meaning)
		}
		t.add(option.Name, option.Type, cmp.Or(catalog.Default(option), "-"), meaning)
	}
	return t.print(w, screenOf(w))
}
