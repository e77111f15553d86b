package compatibility

import (
	"slices"
	"strings"
	"sync/atomic"
)

// methodLevel is the level of the adapter file that the process runs; nil means Base. It is global because Bloblang's methods are: a call
// may be in an interpolation or in an imported file, where no option reaches it.
var methodLevel atomic.Pointer[Level]

// UseForMethods selects the defaults that Argument returns.
func (l Level) UseForMethods() { methodLevel.Store(&l) }

// Argument returns the value for a parameter that the call of a Bloblang method omits. base is its default at Base. A method calls
// Argument each time it runs, because a reload may change the result.
func Argument(method, parameter, base string) string {
	level := methodLevel.Load()
	for _, d := range table {
		if level != nil && d.Kind == Method && d.Option == parameter && level.has(d) && slices.Contains(strings.Fields(d.Types), method) {
			return d.Value
		}
	}
	return base
}

// MethodsAtLeast reports whether the level of UseForMethods is this one or a later one, which must be above Base.
func MethodsAtLeast(other Level) bool {
	level := methodLevel.Load()
	return level != nil && level.AtLeast(other)
}
