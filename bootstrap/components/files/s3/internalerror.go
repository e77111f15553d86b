package s3

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/understudy-ha/understudy/internal/wait"
)

// collectAfter is how soon after the end of an upload a missing object still shows that the upload has failed. Later, a partner may
// have collected it.
const collectAfter = 5 * time.Second

// isInternalError reports whether the store itself has failed a request. AWS documents that as normal: the request may or may not have
// taken effect, and is to be repeated. Unlike after a proxy's error or a lost connection, it is no longer running.
func isInternalError(err error) bool { return responseOf(err).Code == "InternalError" }

// isMissing reports whether an object is found not to exist, soon after the request for it was sent. A bucket with versions
// also shows that an object has existed and was deleted, which does not count.
func (s *storage) isMissing(ctx context.Context, name string, sent time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, sent.Add(collectAfter))
	defer cancel()
	for range wait.Attempts(ctx, 20*time.Millisecond, time.Second) {
		object, err := s.client.StatObject(ctx, s.bucket, keyOf(name), minio.StatObjectOptions{})
		if err = s.failed("stat", name, err); err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			return errors.Is(err, fs.ErrNotExist) && !object.IsDeleteMarker && ctx.Err() == nil
		}
	}
	return false
}

// markOf returns the user metadata for an upload. A repeat is marked, because a partner may have been faster than isMissing.
func (s *storage) markOf(name string) map[string]string {
	if _, repeats := s.toMark.Load(name); repeats {
		return map[string]string{"possible-duplicate": "true"}
	}
	return nil
}
