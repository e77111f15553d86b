package s3

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
)

// collectAfter is how soon after the end of an upload a missing object still shows that the upload has failed. Later, a partner may
// have collected it.
const collectAfter = 5 * time.Second

// isInternalError reports whether the store itself has failed a request. AWS documents that as normal: the request may or may not have
// taken effect, and is to be repeated. Unlike after a proxy's error or a lost connection, it is no longer running.
func isInternalError(err error) bool { return responseOf(err).Code == "InternalError" }

// isMissing reports whether an object is found not to exist, soon after the request for it was sent.
func (s *storage) isMissing(ctx context.Context, name string, sent time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, sent.Add(collectAfter))
	defer cancel()
	for range wait.Attempts(ctx, 20*time.Millisecond, time.Second) {
		_, err := s.Stat(ctx, name)
		if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			return errors.Is(err, fs.ErrNotExist) && ctx.Err() == nil
		}
	}
	return false
}
