package failedstore_test

import (
	"errors"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/failedstore"
)

func TestReceiptSurvivesARetryAndARestart(t *testing.T) {
	dir := t.TempDir()
	store, first := open(t, dir, failedstore.Limits{}), failed(t, "a", "order")
	first.Receipt = "receipt"
	if err := errors.Join(store.Put(t.Context(), first), store.Put(t.Context(), failed(t, "a", "order"))); err != nil {
		t.Fatal(err)
	}
	list, err := open(t, dir, failedstore.Limits{}).List(t.Context())
	if err != nil || len(list) != 1 || list[0].Receipt != first.Receipt {
		t.Errorf("got %+v, %v", list, err)
	}
}
