package sql

import (
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
)

const (
	// maxRestlessPause is the longest time between two reads of a watched row.
	maxRestlessPause = time.Hour
	// restlessChanges is the number of changes from which a watched row is reported.
	restlessChanges = 3
)

// changeWatch follows a row that has changed in flight again after its first amendment had failed. A clerk may have amended it twice. But a
// column such as now() in a view differs at each read, and each delivery would add a failed message. So the row is taken only when two
// consecutive reads are equal. The zero value watches nothing.
type changeWatch struct {
	// digest is that of the last read, or "" once the row was taken. changes counts the reads that have differed, until the row is marked.
	digest  string
	changes int
}

// observe records a read. It returns the pause before the next one, or 0 if the row can be taken.
func (w *changeWatch) observe(digest string) time.Duration {
	if w.digest == "" || w.digest == digest {
		w.digest = ""
		return 0
	}
	pause := wait.Doubled(firstPause, maxRestlessPause, w.changes)
	w.digest = digest
	w.changes++
	return pause
}
