package contract

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

// ReceiptKeeper is a CacheSync that keeps the receipt of an Entry for as long as it remembers the id. The host uses receipts to distinguish
// a repeated message from another message with the same id. Without them it treats both as repeats.
type ReceiptKeeper interface {
	// Receipt returns the last receipt of a finished message; "" if it had none, or its id is not remembered.
	Receipt(ctx context.Context, id string) (string, error)
}

var _ ReceiptKeeper = (*CacheSyncClient)(nil)

// Receipt serves CacheSync's ReceiptKeeper.
func (s *cacheSyncServer) Receipt(ctx context.Context, r *cachesyncv1.ReceiptRequest) (*cachesyncv1.ReceiptResponse, error) {
	keeper, ok := s.impl.(ReceiptKeeper)
	if !ok {
		return nil, status.Error(codes.Unimplemented, "this mirror keeps no receipts")
	}
	receipt, err := keeper.Receipt(ctx, r.GetMessageId())
	if err != nil {
		return nil, toStatus(err)
	}
	return &cachesyncv1.ReceiptResponse{Receipt: receipt}, nil
}

// Receipt implements ReceiptKeeper. The error wraps ErrNotServed if the plugin keeps no receipts.
func (c *CacheSyncClient) Receipt(ctx context.Context, id string) (string, error) {
	r, err := c.rpc.Receipt(ctx, &cachesyncv1.ReceiptRequest{MessageId: id})
	if err != nil {
		return "", fromStatus(ctx, c.plugin, "read the receipt of a message", err)
	}
	return r.GetReceipt(), nil
}
