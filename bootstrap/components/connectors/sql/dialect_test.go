package sql

import (
	"crypto/tls"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
)

// A URL may name several servers of PostgreSQL. With certificates in the file each is asked for its own, and none without encryption.
func TestEachServerIsAskedForItsCertificate(t *testing.T) {
	config, err := pgx.ParseConfig("postgres://u:p@db1,db2/shop?target_session_attrs=read-write&sslmode=prefer")
	if err != nil {
		t.Fatal(err)
	}
	files := &tls.Config{MinVersion: tls.VersionTLS12}
	others := encrypted(config, files)
	got := []string{config.Host + " " + files.ServerName}
	for _, other := range others {
		got = append(got, fmt.Sprint(other.Host, " ", other.TLSConfig.ServerName))
	}
	if want := []string{"db1 db1", "db2 db2"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
