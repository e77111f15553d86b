package oserr_test

import (
	"io/fs"
	"syscall"
	"testing"

	"github.com/understudy-ha/understudy/internal/oserr"
)

func TestDiskFull(t *testing.T) {
	for errno, quota := range map[syscall.Errno]bool{39: false, 112: false, 1295: true} {
		if err := (&fs.PathError{Op: "write", Err: errno}); !oserr.DiskFull(err) || oserr.OverQuota(err) != quota {
			t.Errorf("error %d (%v) is classified wrongly", errno, err)
		}
	}
}
