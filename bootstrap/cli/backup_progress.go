package cli

import (
	"context"
	"fmt"
	"sync/atomic"
)

// byteCounter is a writer that only counts.
type byteCounter struct{ atomic.Int64 }

func (c *byteCounter) Write(data []byte) (int, error) {
	c.Add(int64(len(data)))
	return len(data), nil
}

// backupProgress counts the bytes of a backup's file. Its size is unknown until it is written, because the node compresses as it reads.
type backupProgress struct{ written, verified byteCounter }

func (p *backupProgress) describe(context.Context) string {
	switch verified, written := p.verified.Load(), p.written.Load(); {
	case written == 0:
		return "the node is reading its data"
	case verified == 0:
		return mebibytes(written) + " written"
	default:
		return fmt.Sprintf("%s written, %d%% verified", mebibytes(written), 100*verified/written)
	}
}
