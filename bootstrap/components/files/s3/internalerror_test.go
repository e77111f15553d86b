package s3

import (
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/bootstrap/components/files/remote/remotetest"
)

// An upload that ends with InternalError is repeated only if its object is then found missing.
func TestInternalError(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		// looks are the statuses for HEAD after the upload.
		looks       []int
		unconfirmed bool
	}{
		"missing": {[]int{404}, false}, "missing at the second look": {[]int{500, 404}, false},
		"stored": {[]int{200}, true}, "hidden": {[]int{403}, true},
	} {
		var uploaded atomic.Bool
		var looks atomic.Int32
		at := mock(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodPut:
				uploaded.Store(true)
				w.WriteHeader(http.StatusInternalServerError)
				fmt.Fprint(w, "<Error><Code>InternalError</Code></Error>")
			case uploaded.Load():
				describe(w)
				w.WriteHeader(test.looks[min(int(looks.Add(1)), len(test.looks))-1])
			default:
				w.WriteHeader(http.StatusNotFound)
			}
		})
		if err := remotetest.Write(t.Context(), at, "order", remotetest.Random(10)); err == nil || errors.Is(err, files.ErrUnconfirmed) != test.unconfirmed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestALateLookProvesNothing(t *testing.T) {
	t.Parallel()
	bucket, _ := mock(t, http.NotFound).Storage.(*storage)
	if bucket.isMissing(t.Context(), "order", time.Now().Add(-collectAfter)) {
		t.Error("the object counts as never stored, although a partner may have collected it")
	}
}
