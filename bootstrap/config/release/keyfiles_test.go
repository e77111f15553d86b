package release

import "testing"

func TestWatchFindsKeysThatAreReadOnce(t *testing.T) {
	for _, c := range []struct{ step, want string }{
		{`http: {url: x, jwt: {enabled: true, private_key_file: key.pem}}`, "key.pem"},
		{`websocket: {tls: {enabled: true, root_cas_file: ca.pem, client_certs: [{cert_file: own.pem, key_file: key.pem}]}}`, "ca.pem key.pem own.pem"},
		{`try: [{socket: {tls: {root_cas_file: ca.pem}}}]`, "ca.pem"},
		{`http: {url: x, tls: {enabled: true, root_cas_file: ca.pem, client_certs: [{cert_file: own.pem, key_file: key.pem}]}}`, ""},
		{`sql: {ca-file: ca.pem, cert-file: own.pem, key-file: key.pem}`, ""},
	} {
		files := map[string]string{"ca.pem": "old", "own.pem": "old", "key.pem": "old"}
		w := site(t, c.step, files).Watch()
		if changed := changedFiles(w); changed != "" {
			t.Errorf("%s: %s is reported before a change", c.step, changed)
		}
		for name := range files {
			write(t, name, "rotated")
		}
		if changed := changedFiles(w); changed != c.want {
			t.Errorf("%s: got %q, want %q", c.step, changed, c.want)
		}
		if changed := changedFiles(own(t).Watch()); changed != "" {
			t.Errorf("%s: %s is reported after a reload", c.step, changed)
		}
	}
}
