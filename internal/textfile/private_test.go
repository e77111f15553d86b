package textfile

import (
	"io/fs"
	"testing"
)

// Who may read a file with secrets, by its mode, its owner and the user of the node.
func TestTooOpen(t *testing.T) {
	for _, test := range []struct {
		mode        fs.FileMode
		owner, user int
		want        bool
	}{
		{0o600, 1000, 1000, false},
		{0o640, 1000, 1000, true},
		{0o440, 0, 10001, false}, // a secret that Kubernetes has mounted
		{0o640, 0, 10001, false},
		{0o660, 0, 10001, true},
		{0o444, 0, 10001, true},
		{0o440, 0, 0, true},
		{0o440, -1, 1000, true},
	} {
		if got := tooOpen(test.mode, test.owner, test.user); got != test.want {
			t.Errorf("mode %04o, owner %d, user %d: %v", test.mode, test.owner, test.user, got)
		}
	}
}
