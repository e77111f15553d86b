package sql

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// hostOrder connects to the servers of a URL in turn. One that has not answered is tried last from then on: the driver always begins with
// the first, so silent servers could use up the timeout of every attempt. It is safe for concurrent use.
type hostOrder struct {
	mu sync.Mutex
	// silent has the addresses that have timed out, the latest last. Guarded by mu.
	silent []string
}

func addressOf(server *pgconn.FallbackConfig) string {
	_, address := pgconn.NetworkAddress(server.Host, server.Port)
	return address
}

func (h *hostOrder) connect(ctx context.Context, config *pgconn.Config) (*pgconn.PgConn, error) {
	var addresses []string
	ways := map[string][]*pgconn.FallbackConfig{} // with and without TLS
	for _, way := range append([]*pgconn.FallbackConfig{{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}}, config.Fallbacks...) {
		address := addressOf(way)
		if ways[address] = append(ways[address], way); len(ways[address]) == 1 {
			addresses = append(addresses, address)
		}
	}
	h.mu.Lock()
	slices.SortStableFunc(addresses, func(a, b string) int { return slices.Index(h.silent, a) - slices.Index(h.silent, b) })
	h.mu.Unlock()
	var failures error
	for _, address := range addresses {
		one, first := config.Copy(), ways[address][0]
		one.Host, one.Port, one.TLSConfig, one.Fallbacks = first.Host, first.Port, first.TLSConfig, ways[address][1:]
		conn, err := pgconn.ConnectConfig(ctx, one)
		if err == nil {
			return conn, nil
		}
		if pgconn.Timeout(err) || errors.Is(err, context.DeadlineExceeded) {
			h.mu.Lock()
			h.silent = append(slices.DeleteFunc(h.silent, func(other string) bool { return other == address }), address)
			h.mu.Unlock()
		}
		if failures = errors.Join(failures, err); ctx.Err() != nil {
			break
		}
	}
	return nil, failures
}
