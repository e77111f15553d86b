// Bootstrap runs one node: it loads the plugins that the properties name, waits at the gate until this node is
// promoted, and then runs the adapter. See README.md in this folder.
package main

import "github.com/understudy-ha/understudy/bootstrap/app"

// version is set by the linker when make builds the program.
var version string

func main() { app.Run(version) }
