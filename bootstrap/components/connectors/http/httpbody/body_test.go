package httpbody_test

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
)

// encode applies codings in their order. "raw" is deflate without the zlib wrapper.
func encode(t testing.TB, content []byte, level int, codings ...string) []byte {
	t.Helper()
	for _, coding := range codings {
		var out bytes.Buffer
		var writer io.WriteCloser
		switch coding {
		case "gzip":
			writer, _ = gzip.NewWriterLevel(&out, level)
		case "deflate":
			writer, _ = zlib.NewWriterLevel(&out, level)
		default:
			writer, _ = flate.NewWriter(&out, level)
		}
		_, err := writer.Write(content)
		if err = errors.Join(err, writer.Close()); err != nil {
			t.Fatal(err)
		}
		content = out.Bytes()
	}
	return content
}

// read returns a decoded body, and how much was reserved for it.
func read(body io.Reader, length, limit int64, codings ...string) (content []byte, reserved int64, err error) {
	if body, length, err = httpbody.Decode(body, length, http.Header{"Content-Encoding": codings}, limit); err != nil {
		return nil, 0, err
	}
	content, err = httpbody.Read(body, length, limit, func(bytes int64) error {
		reserved += bytes
		return nil
	})
	return content, reserved, err
}

// Any stack of codings gives the content back, and no truncation of it passes for a body.
func TestCodingsRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		content := make([]byte, random.IntN(20_000))
		for i := range content {
			content[i] = byte(random.IntN(1 + i%256))
		}
		var codings []string
		for range random.IntN(4) {
			codings = append(codings, []string{"gzip", "deflate", "raw"}[random.IntN(3)])
		}
		header := strings.ReplaceAll(strings.Join(codings, ", "), "raw", "deflate")
		body := encode(t, content, random.IntN(3), codings...)
		length := []int64{-1, int64(len(body))}[random.IntN(2)]
		got, reserved, err := read(iotest.HalfReader(bytes.NewReader(body)), length, 1<<20, header)
		if err != nil || !bytes.Equal(got, content) || reserved < int64(len(content)) {
			t.Fatalf("%v: %d of %d bytes, %d reserved, %v", codings, len(got), len(content), reserved, err)
		}
		if cut := 1 + random.IntN(max(len(body)-1, 1)); len(codings) > 0 {
			if _, _, err := read(bytes.NewReader(body[:cut]), -1, 1<<20, header); !errors.Is(err, httpbody.ErrCorrupt) {
				t.Fatalf("%v, cut after %d of %d bytes: %v", codings, cut, len(body), err)
			}
		}
	}
}

func TestCodings(t *testing.T) {
	hello, errBroken := []byte("hello"), errors.New("connection reset")
	packed := encode(t, hello, 1, "gzip")
	for name, test := range map[string]struct {
		header  []string
		body    []byte
		broken  bool
		want    string
		wantErr error
	}{
		"alias and case":        {header: []string{"X-GZip"}, body: packed, want: "hello"},
		"two header lines":      {header: []string{"deflate", "identity,,gzip"}, body: encode(t, hello, 1, "deflate", "gzip"), want: "hello"},
		"two gzip members":      {header: []string{"gzip"}, body: bytes.Repeat(packed, 2), want: "hellohello"},
		"character set":         {header: []string{"UTF-8"}, body: hello, want: "hello"},
		"empty":                 {header: []string{"gzip"}},
		"unknown":               {header: []string{"gzip, br"}, body: packed, wantErr: httpbody.ErrUnsupportedCoding},
		"too many":              {header: []string{strings.Repeat("gzip,", 5)}, body: packed, wantErr: httpbody.ErrUnsupportedCoding},
		"not compressed":        {header: []string{"gzip"}, body: []byte("plain text, long enough"), wantErr: httpbody.ErrCorrupt},
		"data after the end":    {header: []string{"deflate"}, body: append(encode(t, hello, 1, "deflate"), "more"...), wantErr: httpbody.ErrCorrupt},
		"at the limit":          {body: bytes.Repeat([]byte("a"), 100), want: strings.Repeat("a", 100)},
		"over the limit":        {body: make([]byte, 101), wantErr: httpbody.ErrTooLarge},
		"expands over it":       {header: []string{"gzip"}, body: encode(t, make([]byte, 101), 9, "gzip"), wantErr: httpbody.ErrTooLarge},
		"inner layer too large": {header: []string{"gzip, gzip"}, body: encode(t, bytes.Repeat(encode(t, nil, 1, "gzip"), 50), 9, "gzip"), wantErr: httpbody.ErrTooLarge},
		"connection breaks":     {header: []string{"gzip"}, body: packed[:12], broken: true, wantErr: errBroken},
	} {
		body := io.Reader(bytes.NewReader(test.body))
		if test.broken {
			body = io.MultiReader(body, iotest.ErrReader(errBroken))
		}
		if got, _, err := read(body, -1, 100, test.header...); !errors.Is(err, test.wantErr) || string(got) != test.want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func form(boundary, disposition string) []byte {
	return []byte("--" + boundary + "\r\nContent-Disposition: " + disposition + "\r\n\r\ncontent\r\n--" + boundary + "--\r\n")
}

func TestLooseMultipartHeaders(t *testing.T) {
	for contentType, boundary := range map[string]string{
		`Multipart/Form-Data;BOUNDARY="a b"`:                  "a b",
		`multipart/form-data; boundary====1700000000===`:      "===1700000000===",
		`multipart/mixed; charset; boundary=----=_Part_0_1.2`: "----=_Part_0_1.2",
		`multipart/form-data, boundary=x`:                     "x",
		`multipart/related; type=text/xml; boundary=uuid:1`:   "uuid:1",
	} {
		if parts, err := httpbody.Split(form(boundary, "form-data"), contentType); err != nil || len(parts) != 1 || string(parts[0].Content) != "content" {
			t.Errorf("%s: %q, %v", contentType, parts, err)
		}
	}
	for disposition, want := range map[string]string{
		`filename="März; 1.csv"`:                         "März; 1.csv",
		`filename=x.csv; filename*=UTF-8''M%C3%A4rz.csv`: "März.csv",
		`filename="=?utf-8?B?TcOkcnouY3N2?="`:            "März.csv",
		`filename=two words.csv`:                         "two words.csv",
		`filename="C:\Users\me\a.csv"`:                   "a.csv",
		`filename="../../a.csv"`:                         "a.csv",
		`filename=".."`:                                  "",
	} {
		parts, err := httpbody.Split(form("b", "form-data; name=f; "+disposition), "multipart/form-data; boundary=b")
		if err != nil || parts[0].FileName() != want || parts[0].Name() != "f" {
			t.Errorf("%s: %q, %v", disposition, parts, err)
		}
	}
}

func TestTruncatedMultipartIsRefused(t *testing.T) {
	whole := append(bytes.TrimSuffix(form("b", "form-data"), []byte("--b--\r\n")), form("b", "form-data")...)
	for cut := range len(whole) - len("\r\n") {
		if parts, err := httpbody.Split(whole[:cut], "multipart/mixed; boundary=b"); err == nil {
			t.Errorf("%q gives %d parts", whole[:cut], len(parts))
		}
	}
}

func FuzzBody(f *testing.F) {
	f.Add(encode(f, form("b", "form-data; filename=a"), 1, "raw", "gzip"), "deflate, gzip", "multipart/mixed; boundary=b")
	f.Fuzz(func(t *testing.T, body []byte, codings, contentType string) {
		content, _, _ := read(bytes.NewReader(body), -1, 1000, codings)
		if len(content) > 1000 {
			t.Errorf("%d bytes", len(content))
		}
		parts, err := httpbody.Split(content, contentType)
		if err == nil && (len(parts) == 0 || strings.ContainsAny(parts[0].FileName(), `/\`)) {
			t.Errorf("%q", parts)
		}
	})
}
