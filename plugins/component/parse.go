package component

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/configerr"
	"github.com/understudy-ha/understudy/internal/spelling"
)

// expected has, for each type, the words that an error uses for it.
var expected = map[Type]string{
	TypeString: "text", TypeFile: "text", TypeTemplate: "text",
	TypeStrings: "text, or a list of texts", TypeExpressions: "text, or a list of texts",
	TypeBool: "true or false", TypeInt: "a whole number", TypeDuration: "a duration, such as 200ms", TypeSize: "a size, such as 64MiB",
	TypePermissions: `permissions, such as "0640"`,
	TypeInts:        "a list of whole numbers", TypeTemplates: "a mapping of names to texts", TypeAny: "a value",
	TypeMap: "a mapping of names to texts", TypeObject: "a mapping", TypeObjects: "a list of mappings",
}

// Parse checks a mapping against the description of its options. The result is always usable: an option that has an error gets its
// default. [Config.Err] returns the errors. Relative paths start from dir.
func Parse(options []Option, node Node, dir string) *Config {
	config := &Config{options: options, node: node, dir: dir, report: &report{}}
	if node.Shape != ShapeMapping {
		config.report.add(node.Line, "", "wants a mapping, such as {"+example(options)+"}", configerr.Cause{Kind: configerr.Malformed})
	}
	config.parse()
	return config
}

// example returns the first required option with its example.
func example(options []Option) string {
	for _, option := range options {
		if option.Required {
			return option.Name + ": " + cmp.Or(option.Example, "...")
		}
	}
	return ""
}

// parse reads the options that are set. Most are not, and get their defaults only when they are read.
func (c *Config) parse() {
	c.values, c.invalid = make(map[string]any, len(c.node.Items)), map[string]bool{}
	for i := range c.options {
		option, before := &c.options[i], len(c.report.errors)
		if node, found := c.node.get(option.Name); found {
			c.values[option.Name] = c.parseValue(*option, node)
		} else if option.Required {
			name := c.prefix + option.Name
			c.report.add(c.node.Line, name, fmt.Sprintf("%s is missing; for example, %s", name, example([]Option{*option})), configerr.Cause{Kind: configerr.Structure})
		}
		if len(c.report.errors) > before {
			c.invalid[option.Name] = true
		}
	}
	for _, item := range c.node.Items {
		if _, known := c.values[item.Key]; !known && c.node.Shape == ShapeMapping {
			c.reportUnknown(item)
		}
	}
}

func (c *Config) reportUnknown(item Node) {
	names := make([]string, len(c.options))
	for i := range c.options {
		names[i] = c.options[i].Name
	}
	c.report.add(item.KeyLine, c.prefix+item.Key, fmt.Sprintf("unknown option %q; %s", c.prefix+item.Key, spelling.Allowed(item.Key, names)),
		configerr.Cause{Kind: configerr.Structure})
}

// value returns the value of an option, its default, or nil.
func (c *Config) value(option *Option) any {
	if value := c.values[option.Name]; value != nil {
		return value
	}
	if option.Type == TypeObject {
		return c.unset(option)
	}
	if option.Default == "" {
		return nil
	}
	value, _ := option.parseScalar(option.Default) // Spec.Validate has checked it
	return value
}

// parseValue returns nil after an error.
func (c *Config) parseValue(option Option, node Node) any {
	list := option.Type == TypeStrings || option.Type == TypeExpressions
	empty := node.Shape != ShapeNull && node.Text == "" && len(node.Items) == 0
	mapping := option.Type == TypeMap || option.Type == TypeTemplates
	switch {
	case option.Type == TypeAny:
		return node
	case option.Type == TypeInts && node.Shape == ShapeList:
		return c.parseInts(option, node)
	case option.Type == TypeObject && node.Shape == ShapeMapping:
		return c.nested(option, node)
	case option.Required && !option.MayBeEmpty && empty && (list || node.Shape == ShapeScalar):
		c.errorAt(node.Line, option.Name, "must not be empty; for example, "+cmp.Or(option.Example, expected[option.Type]))
	case option.Type == TypeObjects && node.Shape == ShapeList:
		var objects []*Config
		for _, item := range c.itemsOf(option, node, ShapeMapping, expected[TypeObjects]) {
			objects = append(objects, c.nested(option, item))
		}
		return objects
	case mapping && node.Shape == ShapeMapping:
		texts := map[string]string{}
		for _, item := range c.itemsOf(option, node, ShapeScalar, expected[TypeMap]) {
			texts[item.Key] = item.Text
		}
		return texts
	case list && node.Shape == ShapeList:
		var texts []string
		for _, item := range c.itemsOf(option, node, ShapeScalar, "a list of texts") {
			texts = append(texts, item.Text)
		}
		return texts
	case node.Shape == ShapeScalar && !mapping && len(option.Options) == 0:
		if node.Text == "" && option.Type == TypeInt {
			return nil // an empty variable means the default
		}
		value, err := option.parseScalar(node.Text)
		if err == nil {
			return value
		}
		c.errorAt(node.Line, option.Name, err.Error())
	default:
		c.errorAt(node.Line, option.Name, "want "+option.want())
	}
	return nil
}

func (c *Config) parseInts(option Option, node Node) (numbers []int) {
	for _, item := range c.itemsOf(option, node, ShapeScalar, expected[TypeInts]) {
		number, err := option.parseInt(item.Text)
		if err != nil {
			c.errorAt(item.Line, option.Name, err.Error())
		}
		numbers = append(numbers, number)
	}
	return numbers
}

// itemsOf returns the items that have this shape, and reports the others.
func (c *Config) itemsOf(option Option, node Node, shape Shape, want string) []Node {
	var items []Node
	for _, item := range node.Items {
		if item.Shape == shape {
			items = append(items, item)
		} else {
			c.errorAt(item.Line, option.Name, "want "+want)
		}
	}
	return items
}

// nested parses an object.
func (c *Config) nested(option Option, node Node) *Config {
	nested := c.unset(&option)
	nested.node = node
	nested.parse()
	return nested
}

// unset returns an object whose options all have their defaults.
func (c *Config) unset(option *Option) *Config {
	return &Config{options: option.Options, node: Node{Line: c.node.Line}, dir: c.dir, report: c.report, prefix: c.prefix + option.Name + "."}
}

func (o Option) want() string {
	switch {
	case len(o.Choices) > 0:
		return "one of " + strings.Join(o.Choices, ", ")
	case o.Required && o.Example != "":
		return expected[o.Type] + ", such as " + o.Example
	}
	return expected[o.Type]
}

func (o Option) parseScalar(text string) (any, error) {
	switch o.Type {
	case TypeStrings, TypeExpressions:
		return []string{text}, nil
	case TypeBool:
		value, err := strconv.ParseBool(text)
		if err != nil {
			return nil, fmt.Errorf("%q: want true or false", text)
		}
		return value, nil
	case TypeInt:
		return o.parseInt(text)
	case TypeInts:
		number, err := o.parseInt(text)
		return []int{number}, err
	case TypeTemplates:
		name, template, _ := strings.Cut(text, ": ")
		return map[string]string{name: template}, nil
	case TypeDuration:
		return o.parseDuration(text)
	case TypeSize:
		value, ok := ParseSize(text)
		if !ok {
			return nil, fmt.Errorf("%q: want a size in bytes above 0, such as 4096, 10kB or 64MiB", text)
		}
		return value, nil
	case TypePermissions:
		value, err := strconv.ParseUint(strings.TrimPrefix(text, "0o"), 8, 32)
		if err != nil || value == 0 || value > 0o7777 {
			return nil, fmt.Errorf(`%q: want permissions as octal digits, such as "0640"`, text)
		}
		return fs.FileMode(value), nil
	}
	if len(o.Choices) > 0 && !slices.Contains(o.Choices, text) {
		return nil, fmt.Errorf("unknown value %q; %s", text, spelling.Allowed(text, o.Choices))
	}
	return text, nil
}

func (o Option) parseInt(text string) (int, error) {
	value, err := strconv.Atoi(text)
	least, noMin := strconv.Atoi(o.Min)
	most, noMax := strconv.Atoi(o.Max)
	switch {
	case err == nil && noMax == nil && value > most:
		return 0, fmt.Errorf("%q: want a whole number, at most %d", text, most)
	case noMin == nil && (err != nil || value < least):
		return 0, fmt.Errorf("%q: want a whole number, %d or more", text, least)
	case err != nil:
		return 0, fmt.Errorf("%q: want a whole number", text)
	}
	return value, nil
}

func (o Option) parseDuration(text string) (any, error) {
	value, err := time.ParseDuration(text)
	least, _ := time.ParseDuration(o.Min)
	most, noMax := time.ParseDuration(o.Max)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%q: want a duration, such as 200ms or 5s", text)
	case value < least:
		return nil, fmt.Errorf("%s is too short: at least %s", text, least)
	case noMax == nil && value > most:
		return nil, fmt.Errorf("%s is too long: at most %s", text, most)
	}
	return value, nil
}

var sizeUnits = []struct {
	suffix string
	factor int64
}{
	{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"TiB", 1 << 40},
	{"kB", 1e3}, {"KB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"TB", 1e12}, {"B", 1},
}

// ParseSize reads a number of bytes above 0, with or without a unit: 4096, 10kB, 64MiB.
func ParseSize(text string) (size int64, ok bool) {
	factor := int64(1)
	for _, unit := range sizeUnits {
		if number, found := strings.CutSuffix(text, unit.suffix); found {
			text, factor = strings.TrimSpace(number), unit.factor
			break
		}
	}
	number, err := strconv.ParseInt(text, 10, 64)
	if err != nil || number <= 0 || number > math.MaxInt64/factor {
		return 0, false
	}
	return number * factor, true
}
