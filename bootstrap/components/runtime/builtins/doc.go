// Package builtins replaces the functions and methods of Bloblang that would crash a node or change data silently, and adds others. It has
// all reflection into Bloblang. Importing it changes the global environment; the package exact builds on that.
package builtins
