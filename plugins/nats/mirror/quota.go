package mirror

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

// leastQuota is the room of a stream whose account is used up. It is not 0, which stands for no limit.
const leastQuota = 64 << 10

// quota is how many bytes the account's limit leaves for the stream; 0 if there is no limit. If the servers do not answer, as for a login that
// may not ask, the last result still holds.
func (s *server) quota(ctx context.Context, stream *jetstream.StreamInfo) int64 {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/6)
	defer cancel()
	account, err := s.conn.JetStream().AccountInfo(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.accountRoom = accountRoom(account, stream)
	}
	return s.accountRoom
}

// accountRoom is the account's limit less what its other streams use, for one replica. The servers count the usage of every replica. The limit of
// an account includes all replicas, and that of a tier is for each replica.
func accountRoom(account *jetstream.AccountInfo, stream *jetstream.StreamInfo) int64 {
	replicas := int64(max(1, stream.Config.Replicas))
	tier, tiered := account.Tiers[fmt.Sprint("R", replicas)]
	if !tiered {
		tier = account.Tier
	}
	limit, used := tier.Limits.MaxStore, tier.Store
	if stream.Config.Storage == jetstream.MemoryStorage {
		limit, used = tier.Limits.MaxMemory, tier.Memory
	}
	if limit <= 0 {
		return 0
	}
	if !tiered {
		limit /= replicas
	}
	others := max(0, int64(used)/replicas-int64(stream.State.Bytes))
	return max(leastQuota, limit-others)
}
