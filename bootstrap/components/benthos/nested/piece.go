package nested

import (
	"context"
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// ForPiece returns the context in which services process the piece with this number of a part. The piece counts as a separate message,
// whose id is the same in every attempt, so that services with side effects have a key for it.
func ForPiece(ctx context.Context, piece *service.Message, number int) context.Context {
	c, found := ctx.Value(callKey{}).(*call)
	if !found {
		return ctx
	}
	attempt := ports.CallOf(ctx).Attempt
	attempt.MessageID += fmt.Sprintf("!%s.%d.%d", attempt.Step, attempt.Before+message.Origin(piece, c.parts)+1, number)
	return attempt.In(ctx)
}
