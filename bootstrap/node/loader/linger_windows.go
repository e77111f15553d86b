package loader

import (
	"context"
	"os"
)

// LockLinger returns no lock, because no plugin lingers on Windows.
func LockLinger(context.Context, string) (*os.File, error) { return nil, nil }
