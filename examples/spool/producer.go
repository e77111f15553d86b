package spool

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Producer writes each part to a file that is named after its key. It recognizes a repeat as long as that file stays in the folder.
func Producer() component.Definition {
	spec := component.Spec{
		Name:    "spool",
		Summary: "Writes each message to a file, once.",
		Options: []component.Option{
			{Name: "directory", Type: component.TypeString, Required: true, Example: "out", Doc: "The folder, which all nodes share."},
		},
		Capabilities: component.Capabilities{RemovesDuplicates: true},
	}
	return component.DefineProducer(spec, func(config *component.Config, _ component.Env) (*producer, error) {
		return &producer{directory: config.Path("directory")}, nil
	})
}

type producer struct{ directory string }

func (p *producer) Open(context.Context) error  { return os.MkdirAll(p.directory, 0o750) }
func (p *producer) Close(context.Context) error { return nil }

func (p *producer) Produce(ctx context.Context, parts []*component.Message) error {
	return component.InTurn(parts, func(part *component.Message) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return p.write(part)
	})
}

// write makes the file appear complete or not at all. A link, unlike a rename, fails if the name is taken.
func (p *producer) write(part *component.Message) error {
	file, err := os.CreateTemp(p.directory, ".")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	_, err = file.Write(part.Content)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	name := sha256.Sum256([]byte(part.Key))
	if err := os.Link(file.Name(), filepath.Join(p.directory, hex.EncodeToString(name[:]))); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	directory, err := os.Open(p.directory)
	if err != nil {
		return err
	}
	return errors.Join(directory.Sync(), directory.Close())
}
