package ports

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Tables returns the names of the database tables that an open component uses, or why it may use others. It may ask a server.
type Tables func(ctx context.Context) ([]string, error)

// CheckDisjoint returns why a reader may use a table of a writer, or nil. A nil Tables proves nothing.
func CheckDisjoint(ctx context.Context, readers, writers []Tables) error {
	var written []string
	for i, tables := range slices.Concat(writers, readers) {
		if tables == nil {
			return errors.New("a step may use any table")
		}
		names, err := tables(ctx)
		if err != nil {
			return err
		} else if i < len(writers) {
			written = append(written, names...)
		} else if at := slices.IndexFunc(names, func(name string) bool { return slices.Contains(written, name) }); at >= 0 {
			return fmt.Errorf("the workflow reads and changes the table %s", names[at])
		}
	}
	return nil
}
