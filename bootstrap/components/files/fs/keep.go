package fs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// keeper is the consumer with after: keep. It claims nothing, so it works like the consumer of any other storage.
type keeper struct {
	*files.Consumer
	config ConsumerConfig
}

func newKeeper(config ConsumerConfig) *keeper {
	return &keeper{files.NewConsumer((&storage{root: config.Directory}).at(), config.ConsumerConfig), config}
}

// Open checks the folder.
func (k *keeper) Open(ctx context.Context) error {
	if k.config.Create {
		if err := os.MkdirAll(k.config.Directory, 0o777); err != nil {
			return fmt.Errorf("create folder: %w", err)
		}
	}
	if err := k.TestConnection(ctx); err != nil {
		return err
	}
	return k.Consumer.Open(ctx)
}

// TestConnection checks that the folder can be read. It need not be writable.
func (k *keeper) TestConnection(context.Context) error {
	folder, err := os.Open(k.config.Directory)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s must be able to read the folder: %w", thisUser(), err)
	}
	if err == nil {
		defer folder.Close()
		if info, err := folder.Stat(); err != nil || info.IsDir() {
			return err
		}
	}
	return Usable(k.config.Directory, k.config.Create)
}

// Survey reports a folder that cannot be read now, and a filter that is probably a mistake.
func (k *keeper) Survey() []component.Finding {
	found := k.Consumer.Survey()
	if err := k.TestConnection(context.Background()); err != nil {
		found = append(found, component.Finding{Option: "directory", Message: err.Error()})
	}
	return found
}

// Restrict implements component.Restricter, like that of Consumer.
func (k *keeper) Restrict(declared component.Capabilities) component.Capabilities {
	declared.Redelivers = k.config.Shared
	return declared
}

// Reads implements component.Source.
func (k *keeper) Reads(dir, name string) bool { return k.Consumer.Reads(filepath.ToSlash(dir), name) }
