package javascript

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"time"

	"github.com/dop251/goja"
)

// dateLayouts has the layouts of toLocaleDateString and toLocaleTimeString, by locale.
var dateLayouts = map[string][2]string{
	"en": {"1/2/2006", "3:04:05 PM"}, "en-US": {"1/2/2006", "3:04:05 PM"}, "en-GB": {"02/01/2006", "15:04:05"},
	"de": {"2.1.2006", "15:04:05"}, "de-DE": {"2.1.2006", "15:04:05"},
}

// defaultRules matches languages that sort by Unicode's default rules.
var defaultRules = regexp.MustCompile(`^(?:(?:en|de|it|nl|pt)(?:-[A-Z]{2})?|fr|fr-FR)$`)

// specialCase matches the languages that have their own rules for upper and lower case.
var specialCase = regexp.MustCompile(`(?i)^(?:az|el|hy|lt|tr)\b`)

// localized computes the result of a method for a locale and options, or returns nil if the built-in method is right.
type localized func(this, locale, options goja.Value) (any, error)

// applyLocales replaces the methods that take a locale and options, which goja ignores, by ones that apply them.
// Where they cannot, they throw or, if warn is not nil, call it and return the result of the built-in method.
func applyLocales(vm *goja.Runtime, warn func(string)) error {
	// An instance leads to its prototype without creating the constructor, which costs more than a short script.
	prototypeOf := func(instance any) *goja.Object { return vm.ToValue(instance).ToObject(vm).Prototype() }
	dates, texts := vm.Get("Date").ToObject(vm).Get("prototype").ToObject(vm), prototypeOf("")
	replace := func(prototype *goja.Object, name string, localeIndex int, compute localized) error {
		builtIn, _ := prototype.Get(name).Export().(func(goja.FunctionCall) goja.Value)
		return prototype.Set(name, func(call goja.FunctionCall) goja.Value {
			locale, options := call.Argument(localeIndex), call.Argument(localeIndex+1)
			if isMissing(locale) && isMissing(options) {
				return builtIn(call)
			}
			result, err := compute(call.This, locale, options)
			if err != nil && warn != nil {
				warn(fmt.Sprintf("script: %s ignores its locale and options, so its result may be wrong: %v", name, err))
			} else if err != nil {
				panic(vm.NewTypeError("%s: %v", name, err)) // goja throws it in the script
			}
			if result == nil {
				return builtIn(call)
			}
			return vm.ToValue(result)
		})
	}
	return errors.Join(
		replace(dates, "toLocaleDateString", 0, localDate(func(date, _ string) string { return date })),
		replace(dates, "toLocaleTimeString", 0, localDate(func(_, clock string) string { return clock })),
		replace(dates, "toLocaleString", 0, localDate(func(date, clock string) string { return date + ", " + clock })),
		replace(texts, "localeCompare", 1, localText),
		replace(texts, "toLocaleLowerCase", 0, localCase),
		replace(texts, "toLocaleUpperCase", 0, localCase),
		replace(prototypeOf(0), "toLocaleString", 0, noLocale),
		replace(prototypeOf(new(big.Int)), "toLocaleString", 0, noLocale),
		replace(prototypeOf(vm.NewArray()), "toLocaleString", 0, noLocale))
}

func localDate(choose func(date, clock string) string) localized {
	return func(this, locale, options goja.Value) (any, error) {
		layouts, known := dateLayouts[locale.String()]
		if !known {
			return nil, fmt.Errorf("the locale %s is not supported; use en-US, en-GB or de-DE, or ts_format_pattern in a mapping", locale)
		}
		name := "Local"
		if object, is := options.(*goja.Object); is && len(object.Keys()) > 0 {
			if !slices.Equal(object.Keys(), []string{"timeZone"}) {
				return nil, errors.New("the only supported option is timeZone; use ts_format_pattern in a mapping")
			}
			name = object.Get("timeZone").String()
		}
		zone, err := time.LoadLocation(name)
		t, valid := this.Export().(time.Time)
		if err != nil || !valid {
			return nil, err
		}
		return t.In(zone).Format(choose(layouts[0], layouts[1])), nil
	}
}

func localText(_, locale, options goja.Value) (any, error) {
	if !isMissing(options) || !defaultRules.MatchString(locale.String()) {
		return nil, errors.New("options, and languages other than en, de, fr, it, nl and pt, are not supported")
	}
	return nil, nil
}

func localCase(_, locale, _ goja.Value) (any, error) {
	if specialCase.MatchString(locale.String()) {
		return nil, fmt.Errorf("the locale %s is not supported", locale)
	}
	return nil, nil
}

func noLocale(_, _, _ goja.Value) (any, error) {
	return nil, errors.New("a locale and options are not supported; format a number with toFixed")
}
