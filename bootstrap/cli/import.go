package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/config/interlok"
)

// newImportCommand converts an adapter file of Interlok. It needs no node, and connects to nothing.
func newImportCommand(defines []config.Define) *cobra.Command {
	var properties string
	options := interlok.Options{System: map[string]string{}}
	for _, d := range defines {
		options.System[d.Key] = d.Value
	}
	cmd := &cobra.Command{
		Use: "import FILE", Short: "convert Interlok's adapter.xml to an adapter.yaml",
		Long: "Prints the adapter.yaml for an adapter.xml, to be saved in the same folder. A report on standard error lists each workflow as\n" +
			"translated, translated with differences, or not translated. The exit code is 0 only if everything is translated.",
		Args: argsExactly(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if options.Properties, err = interlokProperties(properties, args[0]); err != nil {
				return usageError{err}
			}
			result, err := interlok.Translate(args[0], options)
			if err != nil {
				return usageError{err}
			}
			if _, err := cmd.OutOrStdout().Write(result.YAML); err != nil {
				return err
			}
			fmt.Fprint(cmd.ErrOrStderr(), result.Report())
			if !result.Complete() {
				return errors.New("the adapter is not translated completely, so the printed file does not run")
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&properties, "properties", "", "Interlok's bootstrap.properties, if that `FILE` is not beside the adapter file")
	cmd.Flags().StringArrayVar(&options.Variables, "variables", nil, "a `FILE` of variables, in place of those that the properties name; may be repeated")
	return cmd
}

// interlokProperties reads the named file, or else the one beside the adapter file. It returns nil if there is none.
func interlokProperties(file, adapter string) (map[string]string, error) {
	named := file != ""
	if !named {
		file = filepath.Join(filepath.Dir(adapter), "bootstrap.properties")
	}
	text, err := os.ReadFile(file)
	if !named && errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	properties := spec.Variables{}
	if err == nil {
		err = properties.Add(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return properties, nil
}
