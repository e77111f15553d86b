package httpbody_test

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
)

func newCharset(t *testing.T, name string) httpbody.Charset {
	t.Helper()
	made, err := httpbody.NewCharset(name)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

func TestCharset(t *testing.T) {
	const latin, text = "M\xfcller", "Müller"
	// Without want and wantType, the body and its Content-Type stay as they are.
	for _, test := range []struct{ option, contentType, body, want, wantType string }{
		{"declared", "text/plain; charset=ISO-8859-1", latin, text, "text/plain; charset=utf-8"},
		{"declared", `Application/JSON;Charset="windows-1252"`, "\x80", "€", "application/json; charset=utf-8"},
		{"declared", "application/soap+xml; charset=latin1; action=urn:a/b", latin, text, "application/soap+xml; charset=utf-8; action=urn:a/b"},
		{"declared", "text/xml; charset=iso-8859-15", "<?xml version='1.0' encoding='iso-8859-15'?><a>\xa4</a>",
			"<?xml version='1.0' encoding='UTF-8'?><a>€</a>", "text/xml; charset=utf-8"},
		{"declared", "text/plain; charset=utf-16", "a\x00\xfc\x00", "aü", "text/plain; charset=utf-8"},
		{"declared", "text/plain; charset=utf-16", "\x00a\x00\xfc", "aü", "text/plain; charset=utf-8"},
		{"declared", "text/plain; charset=latin1", "\xef\xbb\xbf" + text, text, "text/plain; charset=utf-8"},
		{"declared", "text/plain; charset=utf-8", "\xef\xbb\xbf" + latin, "", ""},
		{"declared", "text/plain; charset=us-ascii", text, "", ""},
		{"declared", "text/plain", latin, "", ""},
		{"declared", "application/pdf; charset=ISO-8859-1", latin, "", ""},
		{"declared", "application/x-www-form-urlencoded; charset=ISO-8859-1", "name=M%FCller", "", ""},
		{"keep", "text/plain; charset=ISO-8859-1", latin, "", ""},
		{"windows-1252", "", latin, text, ""},
		{"utf-8", "text/plain; charset=ISO-8859-1", text, text, "text/plain; charset=utf-8"},
		{"windows-1252", "multipart/mixed; boundary=b", latin, "", ""},
	} {
		header := http.Header{"Content-Type": {test.contentType}}
		got, _, err := newCharset(t, test.option).Convert(httpbody.Part{Content: []byte(test.body)}, header)
		if err != nil || string(got) != cmp.Or(test.want, test.body) || header.Get("Content-Type") != cmp.Or(test.wantType, test.contentType) {
			t.Errorf("%+v: %q as %s: %v", test, got, header.Get("Content-Type"), err)
		}
	}
}

func TestSpellingsOfCharsets(t *testing.T) {
	for name, body := range map[string]string{
		"latin-1": "\xfc", "Latin_1": "\xfc", "ISO8859_1": "\xfc", "8859_15": "\xfc", "latin9": "\xfc", "win-1252": "\xfc", "CP-1252": "\xfc",
		"UTF8": "ü", "utf_8": "ü", "'utf-8'": "ü", "US_ASCII": "ü", "utf_16_le": "\xfc\x00", "utf16": "\xfe\xff\x00\xfc",
	} {
		header := http.Header{"Content-Type": {"text/plain; charset=" + name}}
		if got, _, err := newCharset(t, "declared").Convert(httpbody.Part{Content: []byte(body)}, header); err != nil || string(got) != "ü" {
			t.Errorf("%s: %q: %v", name, got, err)
		}
	}
}

func TestCharsetDoesNotGuess(t *testing.T) {
	for _, test := range []struct{ option, declared, body, want string }{
		{"declared", "iso-8859-1", "Müller", "looks like UTF-8"},
		{"declared", "utf-16", "Müller", "not recognizable as UTF-16"},
		{"declared", "shift_jis", "\x81", "does not match its charset"},
		{"declared", "klingon", "a", "unsupported charset"},
		{"utf-8", "utf-8", "M\xfcller", "no text in utf-8"},
	} {
		header := http.Header{"Content-Type": {"text/plain; charset=" + test.declared}}
		if _, _, err := newCharset(t, test.option).Convert(httpbody.Part{Content: []byte(test.body)}, header); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestCharsetKeepsAttachmentsAndCompressedBodies(t *testing.T) {
	const latin = "M\xfcller"
	for header, want := range map[string]string{
		"Content-Disposition: form-data; name=a": "Müller", "Content-Type: text/csv": "Müller",
		"Content-Disposition: form-data; name=a; filename=a.png": latin, "Content-Type: image/png": latin, "Content-Encoding: gzip": latin,
	} {
		name, value, _ := strings.Cut(header, ": ")
		got, _, err := newCharset(t, "windows-1252").Convert(httpbody.Part{Header: map[string][]string{name: {value}}, Content: []byte(latin)}, http.Header{})
		if err != nil || string(got) != want {
			t.Errorf("%s: %q: %v", header, got, err)
		}
	}
}

func FuzzCharset(f *testing.F) {
	f.Add("text/xml; charset=latin1", "M\xfcller")
	f.Add("text/xml; a=b/c; charset=utf-16", "\xff\xfea\x00")
	f.Fuzz(func(t *testing.T, contentType, body string) {
		got, was, err := newCharset(t, "declared").Convert(httpbody.Part{Content: []byte(body)}, http.Header{"Content-Type": {contentType}})
		if err == nil && (was == "" && string(got) != body || was != "" && !utf8.Valid(got)) {
			t.Errorf("%q from %q", got, was)
		}
	})
}
