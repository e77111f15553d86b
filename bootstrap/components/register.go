package components

import (
	"errors"
	"io/fs"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/csv"
	"github.com/understudy-ha/understudy/bootstrap/components/subprocess"
)

// register adds the components that replace those of Benthos.
func (f *Factory) register(environment *service.Environment, _ fs.FS) error {
	env := f.env(ports.Spec{})
	return errors.Join(csv.Register(environment), subprocess.Register(environment, f.options.Launcher), f.extend(environment, env))
}
