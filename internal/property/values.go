package property

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"
)

// Values are the checked values of some properties. A getter panics for a key that is not among them, and for one of another type: that is
// a programming error, which any test that reads the settings detects.
type Values struct {
	rows map[string]Property
	text map[string]string
}

// Read parses the values of the given properties. The error joins all errors, each with its key. An invalid value is replaced by its
// default, so the Values are still usable.
func Read(properties []Property, set map[string]string) (Values, error) {
	v := Values{rows: map[string]Property{}, text: map[string]string{}}
	var faults []error
	for _, p := range properties {
		v.rows[p.Key] = p
		for _, name := range append([]string{p.Key}, p.Old...) {
			text := p.Canonical(set[name])
			if text == "" {
				continue
			}
			if err := p.Check(text); err != nil {
				faults = append(faults, fmt.Errorf("%s: %w", name, err))
			} else {
				v.text[p.Key] = text
			}
			break
		}
	}
	return v, errors.Join(faults...)
}

// Defaults returns the values that a part of the product reads when nothing is set.
func Defaults(user string) Values {
	v, _ := Read(For(user), nil) // Nothing is set, so nothing is wrong.
	return v
}

// IsSet reports whether a valid, non-empty value was set explicitly.
func (v Values) IsSet(key string) bool { return v.text[key] != "" }

// String returns the value as it is written; the default if none was set.
func (v Values) String(key string) string {
	p, found := v.rows[key]
	if !found {
		panic(fmt.Sprintf("property: %s is read here, but its row does not say so", key))
	}
	if text := v.text[key]; text != "" {
		return text
	}
	return p.Default
}

// get parses a value, which was checked when it was read. Without a value it returns the zero of its type.
func get[T any](v Values, key string, parse func(string) (T, error), types ...Type) T {
	text := v.String(key)
	var zero T
	if !slices.Contains(types, v.rows[key].Type) {
		panic(fmt.Sprintf("property: %s is read as %T, but its type is %s", key, zero, v.rows[key].Type))
	}
	if text == "" {
		return zero
	}
	value, err := parse(text)
	if err != nil {
		panic(fmt.Sprintf("property: %s was checked and cannot be read: %v", key, err))
	}
	return value
}

// Int returns an Integer.
func (v Values) Int(key string) int { return get(v, key, strconv.Atoi, Integer) }

// Float returns a Number.
func (v Values) Float(key string) float64 { return get(v, key, parseNumber, Number) }

// Bool returns a Bool.
func (v Values) Bool(key string) bool { return get(v, key, strconv.ParseBool, Bool) }

// Duration returns a Duration.
func (v Values) Duration(key string) time.Duration { return get(v, key, ParseDuration, Duration) }

// Addr returns a Group.
func (v Values) Addr(key string) netip.Addr { return get(v, key, parseGroup, Group) }

// Words returns a Command as a program and its arguments, or the names of Plugins.
func (v Values) Words(key string) []string {
	if v.rows[key].Type == Plugins {
		return get(v, key, parsePlugins, Plugins)
	}
	return get(v, key, parseCommand, Command, Probe)
}
