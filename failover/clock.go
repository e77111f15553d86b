package failover

import (
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// Clock returns the time since an arbitrary origin. It is monotonic, and unaffected by changes of the wall clock. It must be safe for
// concurrent use.
type Clock func() time.Duration

// SystemClock returns a clock that keeps running while the machine is suspended, so that a suspension cannot extend a lease.
func SystemClock() Clock { return boottime.Now }
