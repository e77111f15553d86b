package jolt

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

// cardinality is one key of the operation cardinality.
type cardinality struct {
	key     string
	pattern *regexp.Regexp
	// want is ONE, MANY or empty.
	want string
	// children are in the order in which they are tried.
	children []*cardinality
}

func compileCardinality(spec *jsontree.Object) (operation, error) {
	root := &cardinality{}
	if err := root.compile(spec); err != nil {
		return nil, err
	}
	if root.want != "" {
		return nil, errors.New("@ cannot change the whole document; shift the document below a key first")
	}
	return func(input any, _ Variables) (any, error) { return input, root.descend(input) }, nil
}

func (c *cardinality) compile(value any) error {
	if value == "ONE" || value == "MANY" {
		c.want = jsontree.Text(value)
		return nil
	}
	spec, is := value.(*jsontree.Object)
	if !is || len(spec.Keys()) == 0 {
		return errors.New("the value must be ONE, MANY or an object with keys")
	}
	for _, key := range spec.Keys() {
		child := &cardinality{key: key, pattern: starPattern(key)}
		inner, _ := spec.Get(key)
		switch err := child.compile(inner); {
		case err != nil:
			return fmt.Errorf("%q: %w", key, err)
		case key == "@" && child.children == nil:
			c.want = child.want
		case strings.Contains(key, "@"):
			return fmt.Errorf("%q: @ must be the whole key, with the value ONE or MANY", key)
		default:
			c.children = append(c.children, child)
		}
	}
	computed := func(c *cardinality) int { return min(strings.Count(c.key, "*"), 1) }
	slices.SortStableFunc(c.children, func(a, b *cardinality) int { return cmp.Or(computed(a)-computed(b), len(b.key)-len(a.key)) })
	return nil
}

func (c *cardinality) descend(parent any) error {
	keys, values := entries(parent)
	for i, key := range slices.Clone(keys) { // adjust reorders them
		at := slices.IndexFunc(c.children, func(child *cardinality) bool { return child.pattern.MatchString(key) })
		if at < 0 {
			continue
		}
		child, value := c.children[at], values[i]
		if child.want != "" {
			object, is := parent.(*jsontree.Object)
			if !is {
				return fmt.Errorf("cardinality: %q matches %.40q, which is not a key of an object", child.key, key)
			}
			value = child.adjust(object, key, value)
		}
		if err := child.descend(value); err != nil {
			return err
		}
	}
	return nil
}

// adjust changes one value of an object, and returns what the children apply to. As in JOLT, that is nothing if ONE meets a single value.
func (c *cardinality) adjust(object *jsontree.Object, key string, value any) any {
	array, isArray := value.(*jsontree.Array)
	switch {
	case c.want == "ONE" && !isArray:
		return nil
	case c.want == "ONE":
		value = itemAt(array.Items, 0)
	case value == nil:
		value = &jsontree.Array{}
	case !isArray:
		object.DeleteFunc(func(other string) bool { return other == key }) // JOLT moves the key to the end
		value = &jsontree.Array{Items: []any{value}}
	}
	object.Set(key, value)
	return value
}
