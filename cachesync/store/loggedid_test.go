package store

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/understudy-ha/understudy/internal/logid"
)

func TestADamagedReferenceToAFileIsReportedByDigest(t *testing.T) {
	const id = "shop/web/orders/consumer@Qzxkey"
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Set(append(prefix(keyFile, 0), id...), []byte{0xff}, nil); err != nil {
		t.Fatal(err)
	}
	_, err = (&Store{db: db}).loadFileRefs()
	if err == nil || !strings.Contains(err.Error(), logid.Of(id)) || strings.Contains(err.Error(), "Qzxkey") {
		t.Errorf("got %v", err)
	}
}
