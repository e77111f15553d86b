package ports

import "context"

// Prefetcher makes the lookups of several messages in one round trip. Each batch has one part, and is not changed. It returns the results
// of the first batches, for Call.Prefetched. It reports no failure: a message without a result makes its own lookup, and gets its own error.
type Prefetcher func(ctx context.Context, batches []Batch) [][]byte
