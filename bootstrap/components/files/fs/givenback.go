package fs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A master of version 0.1.0 gives its claimed files their names back when it loses its role, while the next master is at work already.
// Such a file looks new, but its message is in flight or done. This file keeps it from becoming a second message.

// inheritedPasses is the number of passes that may find a file which was returned. The first can miss a file that is renamed while the
// folder is listed. A file that is returned later has been recovered as a claimed file by then.
const inheritedPasses = 2

// inherit notes an unclaimed file that a master of version 0.1.0 may have claimed before. The mirror is asked about no other files: a file
// that comes later is a new message, even if it looks like one that is done.
func (s *scan) inherit(entry string) {
	if s.afterReleased && s.pass <= inheritedPasses { // only this goroutine changes pass
		s.inherited[entry] = struct{}{}
	}
}

// keepsID reports whether an unclaimed file must keep its current id when it is claimed, because an earlier master has begun or finished
// its message under that id.
func (s *scan) keepsID(ctx context.Context, entry string, found info) (bool, error) {
	id := s.config.MessageID(found.messageID(s.path(entry)), found.size)
	if s.host.InFlight(id) {
		return true, nil
	}
	if _, inherited := s.inherited[entry]; !inherited {
		return false, nil
	}
	finished, err := s.host.Finished(ctx, id)
	if err != nil {
		return false, fmt.Errorf("ask the mirror whether the previous master has finished it: %w", err)
	}
	return finished, nil
}

// finishDone deletes or archives a claimed file whose message is done, also if it was given its name back while the message was in flight
// here.
func (s *scan) finishDone(ctx context.Context, file files.Finished, found info) error {
	err := s.finishUnchanged(ctx, file, found)
	if file.Name = strings.TrimSuffix(file.Name, claimSuffix); errors.Is(err, fs.ErrNotExist) && s.finishUnchanged(ctx, file, found) == nil {
		return nil
	}
	return err
}

// followsReleased reports whether the master before the one that opens a consumer with ctx may have had version 0.1.0.
func followsReleased(ctx context.Context) bool {
	return component.HostFrom(ctx).Format() == component.FormatInitial
}
