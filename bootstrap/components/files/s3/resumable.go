package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/remote"
)

var _ files.Resumer = (*storage)(nil)

// WriteResumable implements files.Resumer by a multipart upload, whatever the size. A failed PutObject leaves no trace of whether it has
// created an object.
func (s *storage) WriteResumable(ctx context.Context, name string, content io.Reader, size int64, announce func(id string) error) error {
	if s.leavesUploads.Load() {
		return errors.ErrUnsupported
	}
	key := keyOf(name)
	if err := checkObject(key, size); err != nil {
		return err
	}
	final, err := s.prepare(ctx, name, false, s.amazon)
	if err != nil {
		return err
	}
	source := s.partsOf(content, size)
	id, stored, err := s.storeParts(ctx, key, s.newAttributes(), source.count(), s.partWriter(ctx, key, source))
	switch {
	case source.upload.Err() != nil:
		return remote.Failed("write", name, source.upload.Err())
	case isUnavailable(err): // with KMS, for example, parts need a further permission
		return errors.ErrUnsupported
	case err != nil:
		return s.failed("write", name, err)
	}
	if err := announce(id); err != nil {
		return fmt.Errorf("%w: %w", files.ErrUnconfirmed, err) // the upload stays open, because the next master may have its id
	}
	if _, err = s.client.CompleteMultipartUpload(ctx, s.bucket, key, id, stored, final); err == nil {
		return nil
	}
	if !isRefusedCompletion(err) {
		return fmt.Errorf("%w: %w", files.ErrUnconfirmed, s.failed("write", name, err))
	}
	s.abort(ctx, key, id)
	if isUnavailable(err) { // a store may support the condition only for PutObject
		return errors.ErrUnsupported
	}
	if isPreconditionFailed(err) {
		err = fs.ErrExist
	}
	return s.failed("write", name, err)
}

// Resume implements files.Resumer.
func (s *storage) Resume(ctx context.Context, name, id string, size int64) (bool, error) {
	key := keyOf(name)
	final, err := s.prepare(ctx, name, false, false)
	taken := errors.Is(err, fs.ErrExist)
	switch {
	case err != nil && !taken:
		return false, err
	case !s.completesAtomically(): // the response to prepare has shown the server
		return false, nil
	case taken:
		s.abort(ctx, key, id)
		return false, nil
	}
	stored, err := s.listParts(ctx, key, id, size)
	if len(stored) > 0 {
		_, err = s.client.CompleteMultipartUpload(ctx, s.bucket, key, id, stored, final)
	}
	switch {
	case err == nil && len(stored) > 0:
		return true, nil
	case err == nil, isUnavailable(err), cannotComplete(err):
		s.abort(ctx, key, id)
		return false, nil
	}
	return false, s.failed("write", name, err)
}

// listParts returns the parts of an open upload. It returns none unless they add up to size: the store may be removing them.
func (s *storage) listParts(ctx context.Context, key, id string, size int64) ([]minio.CompletePart, error) {
	const pageSize = 1000
	var stored []minio.CompletePart
	for {
		page, err := s.client.ListObjectParts(ctx, s.bucket, key, id, len(stored), pageSize)
		if err != nil {
			return nil, err
		}
		for _, p := range page.ObjectParts {
			stored = append(stored, minio.CompletePart{PartNumber: p.PartNumber, ETag: p.ETag})
			size -= p.Size
		}
		if !page.IsTruncated || len(page.ObjectParts) == 0 || len(stored) >= maxParts {
			break
		}
	}
	if size != 0 {
		return nil, nil
	}
	return stored, nil
}

// isUnavailable reports whether the store lacks an operation, or the account may not use it.
func isUnavailable(err error) bool {
	response := responseOf(err)
	return response.Code == minio.AccessDenied || response.StatusCode == http.StatusNotImplemented || response.StatusCode == http.StatusMethodNotAllowed
}

// cannotComplete reports whether an upload has ended, or an object with its key has been created or deleted since it began.
func cannotComplete(err error) bool {
	code := responseOf(err).Code
	return code == minio.NoSuchUpload || code == minio.NoSuchKey || code == minio.InvalidPart || code == "ConditionalRequestConflict" || isPreconditionFailed(err)
}
