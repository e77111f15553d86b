// Package grpcbuffers gives gRPC a buffer pool with every power of two as a size. A program imports it for this effect.
//
// The default pool has no size between 32 KiB and 1 MiB, and clears a whole buffer for each use. Most groups of changes and most transfers
// of the history are in between.
package grpcbuffers

import (
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

func init() { // gRPC allows the change only during initialisation
	if pool, err := mem.NewBinaryTieredBufferPool(8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20); err == nil {
		experimental.SetDefaultBufferPool(pool)
	}
}
