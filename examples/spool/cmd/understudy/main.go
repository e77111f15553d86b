// Understudy is a complete node with the components of this module compiled in.
package main

import (
	"github.com/understudy-ha/understudy/bootstrap/app"

	"example.com/spool"
)

func main() { app.Main(spool.Definitions()...) }
