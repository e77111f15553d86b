package logid_test

import (
	"hash/fnv"
	"log/slog"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/internal/logid"
)

const (
	path  = "shop/web/orders/consumer@"
	hex16 = "5f2b7c0e9a1d4386"
	hex32 = hex16 + hex16
	uuid  = "0b0e7a52-6f0c-4d8e-9a51-3c1f6a2b9d47"
)

func TestGeneratedIDsStay(t *testing.T) {
	for _, id := range []string{
		"", uuid, uuid + "#2", uuid + "!2.3", uuid + "!send/1", path + uuid, path + uuid + "~" + hex16,
		hex32 + "#2", hex32 + "!2.3#2", uuid + "!2.3#2!error", uuid + "!each.1.2!send/1",
		hex32, hex32 + "-000000042", hex32 + "-000000001-000000100!error!0.2", hex32 + "!rest-" + hex16, path + hex16 + "-7",
		"eu.orders-0-1234-" + hex16, "ORDERS/shop/17@1772352000000000000", "queue:rows@" + hex32, "change-abcdefgh234567ab-12",
		path + hex32, path + hex32 + "-2", path + hex32 + "-ABCDEFGH234567AB-3", path + "ABCDEFGHIJKLMNOPQRSTUVWX27-9",
		path + "7301234567890123456:0/16B3748:1", path + "7301234567890123456-abcd2345:read-abcd2345:12", path + "2026-03-01T08:00:00Z",
		"understudy//queue/rows/" + hex32, "understudy//memory/shop/web/orders/consumer", "understudy//restored", "digest:" + hex16,
	} {
		if got := logid.Of(id); got != id {
			t.Errorf("%s is shown as %s", id, got)
		}
	}
}

func TestIDsWithValuesAreDigested(t *testing.T) {
	for _, id := range []string{
		path + "1001", path + "4111111111111111", path + "1001-" + hex16, path + "1971-03-31-" + hex16, path + "doe@example.com",
		path + "1001@2026-03-01T08:00:00Z/" + hex16, path + "doe@" + uuid, path + "order#1001", path + "a\n" + uuid, path + "\xff!2.3",
		"ORDERS/shop/id:1001", "ORDERS/shop/id:doe/jane@" + uuid, "ORDERS/shop/id:1@2", "understudy//trial/" + path + "1001", "1001", "!2.3",
	} {
		shown := logid.Of(id)
		if !logid.IsDigest(shown) || !logid.IsDigestOf(shown, id) || logid.IsDigestOf(shown, id+"1") || logid.Of(shown) != shown {
			t.Errorf("%q is shown as %s", id, shown)
		}
	}
}

// Operators search old logs, and logs of other nodes, for the digest that a command prints.
func TestTheDigestIsFixed(t *testing.T) {
	const want = "digest:cee30a45c2f7fef6"
	for _, suffix := range []string{"", "!2.3", "!each.1.2!send/1", "~" + hex16 + "!error"} {
		if got := logid.Of(path + "1001" + suffix); got != want+suffix {
			t.Errorf("got %s, want %s", got, want+suffix)
		}
	}
}

func FuzzHash(f *testing.F) {
	f.Add(path + "1001")
	f.Add(path + "1001!2.3!error")
	f.Fuzz(func(t *testing.T, id string) {
		shown, want := logid.Of(id), fnv.New32a()
		_, _ = want.Write([]byte(id))
		if got, isDigest := logid.Hash(shown); shown != id && (!isDigest || got != want.Sum32()) {
			t.Errorf("%s has the hash %x, want %x", shown, got, want.Sum32())
		}
		if shown != id && !logid.IsDigestOf(shown, id) {
			t.Errorf("%s is not the digest of %q", shown, id)
		}
	})
}

func TestAttr(t *testing.T) {
	const id = path + "Qzxkey"
	for _, attr := range []slog.Attr{
		slog.String("message-id", id), slog.String("parent-message-id", id), slog.Any("message_ids", []string{uuid, id}), slog.Any("message_ids", []any{id}),
	} {
		if got := logid.Attr(attr).String(); strings.Contains(got, "Qzx") || !strings.Contains(got, logid.Of(id)) {
			t.Errorf("%s is logged as %s", attr, got)
		}
	}
	if attr := slog.String("workflow", "orders"); !logid.Attr(attr).Equal(attr) {
		t.Errorf("%s is changed", attr)
	}
}
