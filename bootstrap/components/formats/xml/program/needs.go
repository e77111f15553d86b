package program

import (
	"cmp"
	"path/filepath"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/need"
)

// Needs returns the program.
func (c Config) Needs() []need.Need {
	if filepath.Base(c.Program) == c.Program {
		return need.Program(c.Program)
	}
	path, _ := c.absolute(c.Program) // prepare reports the error
	return need.Program(path)
}

// SaxonNeeds returns Java and the jars of Saxon.
func (c Config) SaxonNeeds() []need.Need {
	c.Program = cmp.Or(c.Program, defaultJava())
	return append(c.Needs(), need.Need{Kind: need.KindLibrary, Value: "Saxon-HE", Check: func() error {
		_, err := c.saxonJars()
		return err
	}})
}
