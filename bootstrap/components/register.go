package components

import (
	"errors"
	"io/fs"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/csv"
	"github.com/understudy-ha/understudy/bootstrap/components/subprocess"
	"github.com/understudy-ha/understudy/bootstrap/components/xml"
)

// register adds the components that Benthos lacks, and those that replace its own.
func (f *Factory) register(environment *service.Environment, files fs.FS) error {
	return errors.Join(csv.Register(environment), xml.Register(environment, f.options.Dir, f.options.Launcher),
		subprocess.Register(environment, f.options.Launcher), f.extend(environment, files))
}
