package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/internal/property"
)

func TestConfig(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	read := func(set map[string]string) (config, error) {
		v, err := property.Read(property.For(property.Etcd), set)
		c, fault := configure(v)
		return c, errors.Join(err, fault)
	}
	login := file("login", "node:se:cret\n", 0o600)
	c, err := read(map[string]string{"etcd.endpoints": "https://a:2379/, https://[fd00::7]:2379", "etcd.prefix": "/ha", "etcd.login.file": login})
	if err != nil || strings.Join(c.members, " ") != "https://a:2379 https://[fd00::7]:2379" || c.prefix != "/ha/" {
		t.Errorf("%+v, %v", c, err)
	}
	if o, err := c.options(); err != nil || o.Username != "node" || o.Password != "se:cret" {
		t.Errorf("user %q, password %q, %v", o.Username, o.Password, err)
	}
	none := file("none.pem", "secret", 0o600)
	for _, test := range []struct{ set, want string }{
		{"", ""},
		{"etcd.endpoints=ftp://a:1", `etcd.endpoints: "ftp://a:1": want http://HOST:PORT`},
		{"etcd.endpoints=http://a", `etcd.endpoints: "http://a": want http://HOST:PORT`},
		{"etcd.endpoints=http://a:1,https://b:1", "etcd.endpoints: some servers have http:// and some https://"},
		{"etcd.endpoints=http://x:secret@a:port", "etcd.endpoints: an address cannot be read"},
		{"etcd.endpoints=http://x:secret@a:1", "etcd.endpoints: the user and the password belong in etcd.login.file"},
		{"etcd.login.file=/not/there", "etcd.login.file: stat /not/there"},
		{"etcd.login.file=" + none, "want one line USER:PASSWORD"},
		{"etcd.login.file=" + file("open", "a:secret", 0o644), "chmod 600"},
		{"etcd.login.file=" + file("two", "a:secret\nb:secret", 0o600), "want one line USER:PASSWORD"},
		{"etcd.ca.file=" + none, "there is no certificate"},
		{"etcd.cert.file=" + none, "etcd.key.file: the key for etcd.cert.file is missing"},
		{"etcd.key.file=" + none, "etcd.cert.file: the certificate for etcd.key.file is missing"},
		{"etcd.cert.file=" + none + " etcd.key.file=" + none, "etcd.cert.file and etcd.key.file: "},
	} {
		set := map[string]string{}
		for pair := range strings.FieldsSeq(test.set) {
			key, value, _ := strings.Cut(pair, "=")
			set[key] = value
		}
		_, err := read(set)
		if got := fmt.Sprint(err); test.want == "" && err != nil || !strings.Contains(got, test.want) && test.want != "" || strings.Contains(got, "secret") {
			t.Errorf("%s: %v, want %q", test.set, err, test.want)
		}
	}
}
