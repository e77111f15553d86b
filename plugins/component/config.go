package component

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/internal/configerr"
)

// Config has the parsed options of one component. An option that is not set has its default, or else the zero value.
//
// Reading an option that the Spec does not declare, or with the method of another type, is a mistake in the component. It is reported
// like an error in the options.
type Config struct {
	options []Option
	node    Node
	dir     string
	// prefix is the path of a nested object, with a dot at its end.
	prefix string
	// values has the options that the file sets. An invalid one may be nil.
	values map[string]any
	// invalid is set for the options that could not be parsed.
	invalid map[string]bool
	report  *report
}

// OptionError is an error at a position in the adapter file.
type OptionError struct {
	// Line counts from 1; 0 means unknown.
	Line int `json:"line"`
	// Option is the name, with dots if it is nested, or "" for the component as a whole.
	Option string `json:"option,omitempty"`
	// Message includes the name of the option.
	Message string `json:"message"`

	cause configerr.Cause
}

// Error returns the line and the message.
func (e *OptionError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Message) }

// Unwrap returns the host's classification of the error.
func (e *OptionError) Unwrap() error {
	cause := e.cause
	cause.Option = e.Option
	return cause
}

// OptionErrors splits a joined error, such as that of [Definition.Build]. An error without a position gets the given line.
func OptionErrors(err error, line int) []*OptionError {
	if err == nil {
		return nil
	}
	if joined, is := err.(interface{ Unwrap() []error }); is {
		if _, positioned := errors.AsType[*OptionError](err); positioned {
			var all []*OptionError
			for _, one := range joined.Unwrap() {
				all = append(all, OptionErrors(one, line)...)
			}
			return all
		}
	}
	if positioned, is := errors.AsType[*OptionError](err); is {
		return []*OptionError{positioned}
	}
	return []*OptionError{{Line: line, Message: err.Error(), cause: configerr.CauseOf(err)}}
}

// report collects the errors of a Config and of its nested objects.
type report struct{ errors []OptionError }

func (r *report) add(line int, option, message string, cause configerr.Cause) {
	same := func(e OptionError) bool { return e.Line == line && e.Option == option && e.Message == message }
	if !slices.ContainsFunc(r.errors, same) {
		r.errors = append(r.errors, OptionError{Line: line, Option: option, Message: message, cause: cause})
	}
}

// errorAt records a value that does not fit the declaration of its option.
func (c *Config) errorAt(line int, name, message string) {
	c.report.add(line, c.prefix+name, c.prefix+name+": "+message, configerr.Cause{Kind: configerr.Malformed})
}

// Errorf records an error at the position of an option. It does nothing if the option could not be parsed, which has been reported.
func (c *Config) Errorf(name, format string, args ...any) {
	if !c.invalid[name] {
		c.report.add(c.Line(name), c.prefix+name, c.prefix+name+": "+fmt.Sprintf(format, args...), configerr.CauseOf(args...))
	}
}

// Err joins all errors so far, each an [*OptionError], in the order of their lines.
func (c *Config) Err() error {
	sorted := slices.Clone(c.report.errors)
	slices.SortStableFunc(sorted, func(a, b OptionError) int { return a.Line - b.Line })
	errs := make([]error, len(sorted))
	for i := range sorted {
		errs[i] = &sorted[i]
	}
	return errors.Join(errs...)
}

// Node returns the mapping that was parsed.
func (c *Config) Node() Node { return c.node }

// Line returns the line of an option, or that of the mapping if the option is not set.
func (c *Config) Line(name string) int {
	if node, found := c.node.get(name); found {
		return node.Line
	}
	return c.node.Line
}

// Has reports whether the adapter file sets an option.
func (c *Config) Has(name string) bool {
	_, found := c.node.get(name)
	return found
}

func valueOf[T any](c *Config, name string, types ...Type) (value T) {
	declared := false
	for i := range c.options {
		if option := &c.options[i]; option.Name == name {
			declared = slices.Contains(types, option.Type)
			value, _ = c.value(option).(T)
		}
	}
	if !declared {
		c.errorAt(c.node.Line, name, fmt.Sprintf("the component reads this option as %s, but does not declare it so; report that to its author", types[0]))
	}
	return value
}

// String returns a string, or the source of a template.
func (c *Config) String(name string) string {
	return valueOf[string](c, name, TypeString, TypeTemplate, TypeFile)
}

// Path returns a file or a string as a path, joined to Env.Dir if it is relative. It returns "" for an empty option.
func (c *Config) Path(name string) string {
	path := valueOf[string](c, name, TypeFile, TypeString)
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(c.dir, path)
}

// Strings returns a list of strings, or the source of expressions.
func (c *Config) Strings(name string) []string {
	return valueOf[[]string](c, name, TypeStrings, TypeExpressions)
}

// Bool returns a bool.
func (c *Config) Bool(name string) bool { return valueOf[bool](c, name, TypeBool) }

// Int returns an int.
func (c *Config) Int(name string) int { return valueOf[int](c, name, TypeInt) }

// Ints returns a list of ints.
func (c *Config) Ints(name string) []int { return valueOf[[]int](c, name, TypeInts) }

// Any returns a value as it stands in the file, or null if the option is not set.
func (c *Config) Any(name string) Node { return valueOf[Node](c, name, TypeAny) }

// Duration returns a duration.
func (c *Config) Duration(name string) time.Duration {
	return valueOf[time.Duration](c, name, TypeDuration)
}

// Size returns a size in bytes.
func (c *Config) Size(name string) int64 { return valueOf[int64](c, name, TypeSize) }

// Permissions returns a file mode.
func (c *Config) Permissions(name string) fs.FileMode {
	return valueOf[fs.FileMode](c, name, TypePermissions)
}

// Map returns a map, or the sources of templates.
func (c *Config) Map(name string) map[string]string {
	return valueOf[map[string]string](c, name, TypeMap, TypeTemplates)
}

// Object returns the options of an object. If the object is not set, they have their defaults.
func (c *Config) Object(name string) *Config {
	if object := valueOf[*Config](c, name, TypeObject); object != nil {
		return object
	}
	return c.unset(&Option{Name: name})
}

// Objects returns the options of each object in a list.
func (c *Config) Objects(name string) []*Config { return valueOf[[]*Config](c, name, TypeObjects) }

// Walk calls visit for each declared option, nested ones included. path is the name with dots, and owner has the value.
func (c *Config) Walk(visit func(path string, option Option, owner *Config)) {
	for i := range c.options {
		option := &c.options[i]
		visit(c.prefix+option.Name, *option, c)
		switch option.Type {
		case TypeObject:
			c.Object(option.Name).Walk(visit)
		case TypeObjects:
			for _, object := range c.Objects(option.Name) {
				object.Walk(visit)
			}
		}
	}
}

// Secrets returns the values of the secret options.
func (c *Config) Secrets() []string {
	var secrets []string
	c.Walk(func(_ string, option Option, owner *Config) {
		if !option.Secret {
			return
		}
		switch value := owner.value(&option).(type) {
		case string:
			secrets = append(secrets, value)
		case []string:
			secrets = append(secrets, value...)
		case map[string]string:
			secrets = slices.AppendSeq(secrets, maps.Values(value))
		}
	})
	return slices.DeleteFunc(secrets, func(secret string) bool { return secret == "" })
}
