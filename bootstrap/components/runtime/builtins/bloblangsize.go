package builtins

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/compression"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// init replaces the methods of Bloblang whose result can be far larger than their target. The replacements compute the size first, and
// otherwise give the same results. They are registered globally for the reason that bloblang.go gives.
func init() {
	text, spec := bloblang.NewStringParam, bloblang.NewPluginSpec
	originals := bloblang.NewEnvironment() // a copy
	pair := func(first, second string) *bloblang.PluginSpec { return spec().Param(text(first)).Param(text(second)) }
	for _, m := range []struct {
		names string
		spec  *bloblang.PluginSpec
		build func(name string, arguments []any) (bloblang.Method, error)
	}{
		{"decompress", spec().Param(text("algorithm")), newDecompress},
		{"replace_all replace", pair("old", "new"), newReplace},
		{"replace_all_many replace_many", spec().Param(bloblang.NewAnyParam("values")), newReplaceMany},
		{"re_replace_all re_replace", pair("pattern", "value"), newRegexpReplace},
		{"split", spec().Param(text("delimiter")), newSplit},
		{"join", spec().Param(text("delimiter").Default("")), newJoin},
		{"format", spec().Variadic(), newFormat},
		{"re_find_all re_find_all_submatch re_find_all_object", spec().Param(text("pattern")), checkedBy(originals, checkMatches)},
		{"explode", spec().Param(text("path")), checkedBy(originals, checkExplode)},
		{"collapse", spec().Param(bloblang.NewBoolParam("include_empty").Default(false)), checkedBy(originals, checkCollapse)},
		{"enumerated key_values", spec(), checkedBy(originals, checkEntries)},
	} {
		for name := range strings.FieldsSeq(m.names) {
			ReplaceMethod(name, m.spec, func(args *bloblang.ParsedParams) (bloblang.Method, error) { return m.build(name, args.AsSlice()) })
		}
	}
}

// textMethod returns a method for strings and bytes. isBytes says which of the two its target is.
func textMethod(method func(text string, isBytes bool) (any, error)) bloblang.Method {
	return func(target any) (any, error) {
		switch target := target.(type) {
		case string:
			return method(target, false)
		case []byte:
			return method(string(target), true)
		}
		return nil, notText(target)
	}
}

// notText is Bloblang's error for a value that is neither a string nor bytes.
func notText(value any) error {
	if _, err := bloblang.StringMethod(func(string) (any, error) { return "", nil })(value); err != nil {
		return err
	}
	return fmt.Errorf("expected string value, got timestamp (%v)", value)
}

func textAs(text string, isBytes bool) any {
	if isBytes {
		return []byte(text)
	}
	return text
}

func newDecompress(_ string, arguments []any) (bloblang.Method, error) {
	algorithm, err := compression.Find(bloblang.ValueToString(arguments[0]))
	return bloblang.BytesMethod(func(content []byte) (any, error) { return algorithm.Decompress(context.Background(), content, 0) }), err
}

// newReplace makes a method that replaces each argument at an even position by the one after it.
func newReplace(_ string, arguments []any) (bloblang.Method, error) {
	texts := make([]string, len(arguments))
	for i, argument := range arguments {
		content, err := bloblang.ValueAsBytes(argument)
		if err != nil {
			return nil, fmt.Errorf("invalid replacement value at index %d: %w", i, notText(argument))
		}
		texts[i] = string(content)
	}
	return textMethod(func(text string, isBytes bool) (any, error) {
		for i := 0; i < len(texts); i += 2 {
			if growth := int64(len(texts[i+1]) - len(texts[i])); growth > 0 {
				if err := checkGrowth(len(text), growth*int64(strings.Count(text, texts[i]))); err != nil {
					return nil, err
				}
			}
			text = strings.ReplaceAll(text, texts[i], texts[i+1])
		}
		return textAs(text, isBytes), nil
	}), nil
}

// checkGrowth checks the size of a text that grows by this many bytes.
func checkGrowth(size int, growth int64) error {
	if growth <= 0 {
		return nil
	}
	return budget.CheckSize(int64(size) + growth)
}

func newReplaceMany(name string, arguments []any) (bloblang.Method, error) {
	values, isList := arguments[0].([]any)
	if !isList || len(values)%2 != 0 {
		return nil, fmt.Errorf("%s: replacements should be in pairs: want an array with an even number of strings", name)
	}
	return newReplace(name, values)
}

func newRegexpReplace(_ string, arguments []any) (bloblang.Method, error) {
	pattern, err := regexp.Compile(bloblang.ValueToString(arguments[0]))
	template := bloblang.ValueToString(arguments[1])
	references := int64(strings.Count(template, "$"))
	return textMethod(func(text string, _ bool) (any, error) {
		// A reference to a group gives at most the whole match.
		growth := func(matches, matched int64) int64 { return matches*int64(len(template)) + (references-1)*matched }
		if length := int64(len(text)); length+growth(length+1, 0)+references*length > budget.CurrentLimits().Size {
			if err := checkGrowth(len(text), growth(countMatches(pattern, text))); err != nil {
				return nil, err
			}
		}
		return pattern.ReplaceAllString(text, template), nil
	}), err
}

// countMatches returns the number of matches and their total length, without keeping them.
func countMatches(pattern *regexp.Regexp, text string) (matches, matched int64) {
	pattern.ReplaceAllStringFunc(text, func(match string) string {
		matches, matched = matches+1, matched+int64(len(match))
		return ""
	})
	return matches, matched
}

func newSplit(_ string, arguments []any) (bloblang.Method, error) {
	delimiter := bloblang.ValueToString(arguments[0])
	return textMethod(func(text string, isBytes bool) (any, error) {
		count := strings.Count(text, delimiter) + 1
		if err := budget.CheckParsed(int64(count) * budget.ValueMemory); err != nil {
			return nil, err
		}
		pieces := make([]any, 0, count)
		for piece := range strings.SplitSeq(text, delimiter) {
			pieces = append(pieces, textAs(piece, isBytes))
		}
		return pieces, nil
	}), nil
}

func newJoin(_ string, arguments []any) (bloblang.Method, error) {
	delimiter := bloblang.ValueToString(arguments[0])
	return bloblang.ArrayMethod(func(elements []any) (any, error) {
		size := int64(len(delimiter)) * int64(max(len(elements)-1, 0))
		for i, element := range elements {
			switch element := element.(type) {
			case string:
				size += int64(len(element))
			case []byte:
				size += int64(len(element))
			default:
				return nil, fmt.Errorf("failed to join element %d: %w", i, notText(element))
			}
		}
		if err := budget.CheckSize(size); err != nil {
			return nil, err
		}
		var joined strings.Builder
		joined.Grow(int(size))
		for i, element := range elements {
			if i > 0 {
				joined.WriteString(delimiter)
			}
			joined.WriteString(bloblang.ValueToString(element))
		}
		return joined.String(), nil
	}), nil
}

func newFormat(_ string, arguments []any) (bloblang.Method, error) {
	return bloblang.StringMethod(func(format string) (any, error) {
		if err := budget.CheckSize(FormatSize(format, arguments)); err != nil {
			return nil, err
		}
		return fmt.Sprintf(format, formattable(format, arguments)...), nil
	}), nil
}

// FormatSize estimates the size of a formatted text from the widths of its verbs, and from the arguments that they repeat by index.
func FormatSize(format string, arguments []any) int64 {
	const maxWidth = 1e6 // of package fmt
	size, indexes := int64(len(format)), int64(0)
	for at := 0; at < len(format); at++ {
		if format[at] != '%' {
			continue
		}
		var number int64
		for at++; at < len(format) && strings.IndexByte("+-# .*[]0123456789", format[at]) >= 0; at++ {
			switch c := format[at]; {
			case c >= '0' && c <= '9':
				number = min(number*10+int64(c-'0'), 10*maxWidth)
				continue
			case c == '*':
				size += maxWidth
			case c == '[':
				indexes++
			}
			size, number = size+number, 0
		}
		size += number
	}
	var largest int64
	for _, argument := range arguments {
		argumentSize := message.SizeOf(argument)
		size, largest = size+argumentSize, max(largest, argumentSize)
	}
	return size + indexes*largest
}

// sizeCheck makes the check of a method's target from the method's arguments.
type sizeCheck func(arguments []any) (func(target any) error, error)

// checkedBy returns a constructor for a method that calls Benthos's method of the same name after a check.
func checkedBy(originals *bloblang.Environment, newCheck sizeCheck) func(string, []any) (bloblang.Method, error) {
	return func(name string, arguments []any) (bloblang.Method, error) {
		check, err := newCheck(arguments)
		if err != nil {
			return nil, err
		}
		argument := "" // as a literal, so that a pattern is compiled once
		if len(arguments) > 0 {
			if argument = bloblang.ValueToString(arguments[0]); name != "collapse" {
				argument = strconv.Quote(argument)
			}
		}
		parse := sync.OnceValues(func() (*bloblang.Executor, error) {
			return originals.Parse("root = this." + name + "(" + argument + ")")
		})
		return func(target any) (any, error) {
			if err := check(target); err != nil {
				return nil, err
			}
			original, err := parse()
			if err != nil {
				return nil, err
			}
			return QueryValue(original, target)
		}, nil
	}
}

func checkMatches(arguments []any) (func(any) error, error) {
	pattern, err := regexp.Compile(bloblang.ValueToString(arguments[0]))
	if err != nil {
		return nil, err
	}
	perMatch := budget.ValueMemory * int64(2+2*pattern.NumSubexp())
	if pattern.NumSubexp() > 0 {
		perMatch += budget.ObjectMemory
	}
	return func(target any) error {
		_, err := textMethod(func(text string, _ bool) (any, error) {
			if int64(len(text))*perMatch < budget.CurrentLimits().Size {
				return text, nil
			}
			matches, _ := countMatches(pattern, text)
			return text, budget.CheckParsed(matches * perMatch)
		})(target)
		return err
	}, nil
}

// checkExplode checks the copies that explode makes of an object: one for each element at a path.
func checkExplode(arguments []any) (func(any) error, error) {
	path := strings.Split(bloblang.ValueToString(arguments[0]), ".")
	unescape := strings.NewReplacer("~1", ".", "~0", "~")
	return func(target any) error {
		exploded := target
		for _, key := range path {
			object, _ := exploded.(map[string]any)
			exploded = object[unescape.Replace(key)]
		}
		copies := entries(exploded)
		if err := budget.CheckParsed(copies * (memoryOf(target) - memoryOf(exploded))); err != nil {
			return err
		}
		return budget.CheckSize(copies * (message.SizeOf(target) - message.SizeOf(exploded)))
	}, nil
}

// memoryOf returns about how much memory a copy of a value needs. Copies share their strings.
func memoryOf(value any) (size int64) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			size += 16 + memoryOf(element)
		}
	case map[string]any:
		size = max(budget.ObjectMemory, int64(len(value))*budget.ValueMemory)
		for _, element := range value {
			size += memoryOf(element)
		}
	}
	return size
}

// entries returns the length of an array or an object; 0 for other values.
func entries(value any) int64 {
	array, _ := value.([]any)
	object, _ := value.(map[string]any)
	return int64(len(array) + len(object))
}

// checkEntries is for methods that make an object of each element.
func checkEntries([]any) (func(any) error, error) {
	return func(target any) error { return budget.CheckParsed(entries(target) * budget.ObjectMemory) }, nil
}

// checkCollapse checks the keys that collapse makes: each repeats the whole path to its value.
func checkCollapse([]any) (func(any) error, error) {
	return func(target any) error { return budget.CheckSize(pathSizes(target, 0)) }, nil
}

func pathSizes(value any, prefix int64) int64 {
	size := prefix
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			size += pathSizes(element, prefix+4)
		}
	case map[string]any:
		for key, element := range value {
			size += pathSizes(element, prefix+int64(len(key))+1)
		}
	}
	return size
}
