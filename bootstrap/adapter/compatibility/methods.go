package compatibility

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
)

// selection is a level with its old behaviours.
type selection struct {
	level  Level
	legacy Legacy
}

// forMethods is the level of the adapter file that the process runs; nil means Base. It is global because Bloblang's methods are: a call
// may be in an interpolation or in an imported file, where no option reaches it.
var forMethods atomic.Pointer[selection]

var baseSelection = &selection{Base, Base.Legacy()}

// UseForMethods selects the results of Argument and MethodLegacy.
func (l Level) UseForMethods() { forMethods.Store(&selection{l, l.Legacy()}) }

func selected() *selection { return cmp.Or(forMethods.Load(), baseSelection) }

// Argument returns the value for a parameter that the call of a Bloblang method omits. base is its default at Base. A method calls
// Argument each time it runs, because a reload may change the result.
func Argument(method, parameter, base string) string {
	level := selected().level
	for _, d := range table {
		if d.Kind == Method && d.Option == parameter && level.has(d) && slices.Contains(strings.Fields(d.Types), method) {
			return d.Value
		}
	}
	return base
}

// MethodLegacy returns the old behaviours at the level of UseForMethods. The caller must not change them.
func MethodLegacy() *Legacy { return &selected().legacy }
