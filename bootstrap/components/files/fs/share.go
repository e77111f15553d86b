package fs

import (
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// The sender's machine keeps what it writes to a share in its cache: Linux for up to 35 s. Until then the file looks empty and unchanged,
// and no node can detect that it is open.

// quietHere returns the quiet time for the file system that has the folder.
func (c *ConsumerConfig) quietHere(isShare func(dir string) bool) time.Duration {
	if c.QuietOnShare == 0 || !isShare(c.Directory) {
		return c.Quiet
	}
	c.Logger.Info("the folder is on a network share, so a file must be unchanged for longer; marker or temporary avoid that wait",
		"path", c.Directory, "quiet", c.QuietOnShare)
	return c.QuietOnShare
}

// surveyShare warns if only the short default of quiet protects a file on a share.
func (c *ConsumerConfig) surveyShare(isShare func(dir string) bool) []component.Finding {
	guesses := c.Closed && c.Quiet > 0 && c.QuietOnShare == 0 && c.Marker == "" && c.MinAge == 0
	if !guesses || !isShare(c.Directory) {
		return nil
	}
	return []component.Finding{{Option: "quiet", Warning: true, Message: c.Directory + " is on a network share, where a file that is being written " +
		"can look unchanged for half a minute, but is taken after " + c.Quiet.String() + "; set marker or temporary as the sender uses them, or quiet: 45s"}}
}
