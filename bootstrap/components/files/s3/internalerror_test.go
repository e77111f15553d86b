package s3

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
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
		// fails is for if-internal-error: fail, and deleted for a bucket with versions whose object has been collected.
		fails, deleted bool
	}{
		"missing":                    {looks: []int{404}},
		"missing at the second look": {looks: []int{500, 404}},
		"missing, and told to fail":  {looks: []int{404}, fails: true, unconfirmed: true},
		"collected":                  {looks: []int{404}, deleted: true, unconfirmed: true},
		"stored":                     {looks: []int{200}, unconfirmed: true},
		"hidden":                     {looks: []int{403}, unconfirmed: true},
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
				w.Header().Set("X-Amz-Delete-Marker", strconv.FormatBool(test.deleted))
				w.WriteHeader(test.looks[min(int(looks.Add(1)), len(test.looks))-1])
			default:
				w.WriteHeader(http.StatusNotFound)
			}
		})
		bucket, _ := at.Storage.(*storage)
		bucket.repeatsInternalErrors = !test.fails
		if err := remotetest.Write(t.Context(), at, "order", remotetest.Random(10)); err == nil || errors.Is(err, files.ErrUnconfirmed) != test.unconfirmed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyTheRepeatIsMarked(t *testing.T) {
	t.Parallel()
	marks := make(chan string, 3)
	var failed atomic.Bool
	at := mock(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		marks <- r.Header.Get("X-Amz-Meta-Possible-Duplicate")
		if describe(w); !failed.Swap(true) {
			w.WriteHeader(http.StatusInternalServerError)
			fmt.Fprint(w, "<Error><Code>InternalError</Code></Error>")
		}
	})
	bucket, _ := at.Storage.(*storage)
	bucket.repeatsInternalErrors = true
	for i, want := range []string{"", "true", ""} {
		if err := remotetest.Write(t.Context(), at, "order", remotetest.Random(10)); (err != nil) != (i == 0) {
			t.Fatalf("upload %d: %v", i, err)
		}
		if got := <-marks; got != want {
			t.Errorf("upload %d has the mark %q, want %q", i, got, want)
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
