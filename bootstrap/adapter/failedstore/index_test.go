package failedstore_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func TestLargeStoreWorksBeforeItIsRead(t *testing.T) {
	const messages = 1100
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	must(open(t, dir, generousFor(1)).Put(t.Context(), failed(t, "order-0", "content")))
	record, err := os.ReadFile(filepath.Join(dir, "order-0", "record.json"))
	must(err)
	for i := 1; i < messages; i++ {
		id := fmt.Sprint("order-", i)
		must(os.Mkdir(filepath.Join(dir, id), 0o700))
		must(os.WriteFile(filepath.Join(dir, id, "record.json"), bytes.ReplaceAll(record, []byte("order-0"), []byte(id)), 0o600))
	}
	store := open(t, dir, generousFor(messages))
	if err := store.Put(t.Context(), failed(t, "new", "content")); !errors.Is(err, ports.ErrStoreFull) {
		t.Errorf("a message beyond the limit: %v", err)
	}
	must(store.Remove(t.Context(), "order-7"))
	must(store.Put(t.Context(), failed(t, "new", "content")))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := store.Index(ended); err == nil || !strings.Contains(err.Error(), "100 messages are left") {
		t.Errorf("a list without time: %v", err)
	}
	list, err := store.List(t.Context())
	if must(err); len(list) != messages {
		t.Fatalf("%d messages are listed, want %d", len(list), messages)
	}
	for _, f := range list {
		if f.Bytes == 0 || f.MessageID == "order-7" {
			t.Fatalf("%s is listed with %d bytes", f.MessageID, f.Bytes)
		}
	}
}
