package files

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Resumer is a Storage whose uploads have an id and stay invisible until they are completed. If the server completes an upload at most once,
// that step can be repeated even if a partner collects each file at once.
type Resumer interface {
	// WriteResumable is Write without replace. It calls announce when the server has the whole content, and then completes the upload.
	// After [ErrUnconfirmed] the upload may still be open. [errors.ErrUnsupported] means that only Write can be used.
	WriteResumable(ctx context.Context, name string, content io.Reader, size int64, announce func(id string) error) error
	// Resume completes an upload that has certainly created no file yet. Otherwise it returns false: it may have been completed, or have expired.
	Resume(ctx context.Context, name, id string, size int64) (completed bool, err error)
}

// putResumable is put through a Resumer. It returns errors.ErrUnsupported if the file needs a plain upload.
func (o *output) putResumable(ctx context.Context, part *component.Message, name string, replace bool, track track) error {
	resumer, is := o.storage.(Resumer)
	if !is || !o.features.Resumable {
		return errors.ErrUnsupported
	}
	if replace { // in S3, a partner that deletes the old file would also cancel an open upload of the new one
		if taken, _ := exists(ctx, o.storage, name); taken { // the upload reports any failure
			return errors.ErrUnsupported
		}
	}
	host, content := component.HostFrom(ctx), contentOf(part)
	if err := host.Leads(); err != nil {
		return err
	}
	source, err := content.Open(ctx, 0)
	if err != nil {
		return err
	}
	defer source.Close()
	var announced string
	err = resumer.WriteResumable(ctx, name, source, content.Size, func(id string) error {
		announced = id
		return cmp.Or(track.mirror(upload{Name: []byte(name), ID: id, Size: content.Size}), host.Leads())
	})
	switch {
	case errors.Is(err, ErrUnconfirmed):
		return &uploadError{name: name, id: announced, err: err}
	case replace && errors.Is(err, fs.ErrExist):
		return errors.ErrUnsupported
	}
	return err
}

// resumeOpen completes an earlier upload and writes its marker, if the upload is still open and its name is free.
func (o *output) resumeOpen(ctx context.Context, part *component.Message, earlier upload) (completed bool, err error) {
	resumer, is := o.storage.(Resumer)
	if !is || earlier.ID == "" || earlier.Reported != "" {
		return false, nil
	}
	name := string(earlier.Name)
	lock := o.owners.lockOf(name)
	if err := lock.acquire(ctx); err != nil {
		return false, err
	}
	defer lock.release()
	if o.reusesMarkers() {
		if marked, err := o.hasMarker(ctx, name); marked || unlessHidden(err) != nil {
			return false, err
		}
	}
	if err := component.HostFrom(ctx).Leads(); err != nil {
		return false, err
	}
	if completed, err := resumer.Resume(ctx, name, earlier.ID, earlier.Size); !completed {
		return false, err
	}
	part.Answer = "file " + name
	return true, o.complete(ctx, part, name)
}
