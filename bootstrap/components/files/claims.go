package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/understudy-ha/understudy/bootstrap/components/files/filename"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file keeps the names of a message's parts apart. A retry can send a part alone, or at the position that another part has had.

// claimRecorder is a host that records the names of a message's parts.
type claimRecorder interface {
	KeepsClaims() bool
	ClaimsLast() bool
	Claim(part *component.Message, name string)
	HasClaimed(part *component.Message, name string) bool
	IsContested(part *component.Message, name string) bool
	Take(name, path string) (owner string)
}

// claimsOf returns nil if the host keeps no claims for this message.
func claimsOf(ctx context.Context) claimRecorder {
	if host, can := component.HostFrom(ctx).(claimRecorder); can && host.KeepsClaims() {
		return host
	}
	return nil
}

// claimName returns the path of a part's file. A part that was numbered because of a collision keeps its number.
func (o *output) claimName(ctx context.Context, part *component.Message, collides bool) (string, error) {
	claims, format := claimsOf(ctx), component.HostFrom(ctx).Format()
	if claims != nil && o.config.PlainNames && part.Total > 1 && !collides {
		numbered, err := o.config.name(part, format, true)
		collides = err == nil && claims.HasClaimed(part, o.address(join(o.dir, numbered)))
	}
	name, err := o.config.name(part, format, collides)
	if err != nil {
		return "", err
	}
	name = join(o.dir, name)
	o.takeName(ctx, name)
	if format < component.FormatKeys && !o.config.Idempotent { // a position does not show whether a loop replaces its own file
		return name, nil
	}
	if claims != nil && o.config.IfExists != ExistsAppend && (o.config.NamedByID || o.config.numbers(part, collides)) {
		claims.Claim(part, o.address(name))
	}
	return name, nil
}

// takeName returns the path of the first component that has chosen a name for this message. Its file is no repeat for the others.
func (o *output) takeName(ctx context.Context, name string) (owner string) {
	if host, can := component.HostFrom(ctx).(claimRecorder); can && o.config.NamedByID {
		return host.Take(o.address(name), o.config.Path)
	}
	return o.config.Path
}

// isContested reports whether a file with this name may be that of another part of the message.
func (o *output) isContested(ctx context.Context, part *component.Message, name string) bool {
	claims := claimsOf(ctx)
	return claims != nil && claims.IsContested(part, o.address(name))
}

// createContested writes a file only if its name is free.
func (o *output) createContested(ctx context.Context, part *component.Message, name string) error {
	err := o.write(ctx, part, name, false)
	if errors.Is(err, fs.ErrExist) {
		return contestedError(name)
	}
	return err
}

// verifyUnclaimed checks the file under the name of a part of the service produce, if no claims show whose it is. Other content is usually
// that of the same part before a correction.
func (o *output) verifyUnclaimed(ctx context.Context, part *component.Message, name string) error {
	if filename.PositionAtService(part.ID) == 0 {
		return nil
	}
	if same, err := holds(ctx, o.storage, name, contentOf(part), o.inPlace()); same || err != nil {
		return unless(err, fs.ErrPermission) // a partner may allow only writing
	}
	o.config.Logger.Warn("a part is not written, because an earlier attempt has left other content under its name; check the file if the "+
		"message is now filtered or split differently", "message-id", part.ID, "target", name)
	return nil
}

func contestedError(name string) error {
	return component.Content(fmt.Errorf("%s already exists, and may have another part of this message or an earlier version of this one: "+
		"retry when the file has been collected or removed, or set if-exists: keep-both", name))
}
