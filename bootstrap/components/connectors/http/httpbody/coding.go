package httpbody

import (
	"bufio"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Supported lists the content codings that Decode removes, as a value of Accept-Encoding.
const Supported = "gzip, deflate"

// maxCodings is how many codings may be applied on top of each other.
const maxCodings = 4

// The errors of Decode and its reader. Their texts contain only what the other side has sent.
var (
	ErrUnsupportedCoding = errors.New("unsupported Content-Encoding")
	ErrCorrupt           = errors.New("the body does not match its Content-Encoding")
)

// notCodings are values of Content-Encoding that leave the body as it is. Some clients put a character set or a transfer encoding there.
var notCodings = []string{"", "identity", "none", "binary", "7bit", "8bit", "utf-8", "utf8", "us-ascii", "iso-8859-1", "windows-1252"}

// codings returns the content codings in the order in which they were applied.
func codings(header http.Header) (list []string, err error) {
	for name := range strings.SplitSeq(strings.Join(header.Values("Content-Encoding"), ","), ",") {
		switch name = strings.ToLower(strings.Trim(name, " \t\"")); {
		case name == "gzip", name == "x-gzip", name == "deflate":
			list = append(list, name)
		case !slices.Contains(notCodings, name):
			return nil, fmt.Errorf("%w %.40q: use one of %s, or none", ErrUnsupportedCoding, name, Supported)
		}
	}
	if len(list) > maxCodings {
		return nil, fmt.Errorf("%w: %d codings, and at most %d are decoded", ErrUnsupportedCoding, len(list), maxCodings)
	}
	return list, nil
}

// GzipOnlyOption describes the option with which a component calls Decode only if IsGzip.
func GzipOnlyOption() component.Option {
	return component.Option{Name: "gzip_only", Type: component.TypeBool, Default: "false", Doc: "Pass on a received body as it is if its Content-Encoding is not gzip."}
}

// IsGzip reports whether gzip is the only content coding.
func IsGzip(header http.Header) bool {
	return strings.EqualFold(header.Get("Content-Encoding"), "gzip")
}

// Decode returns a reader of the body without its content codings, and the length of that, or -1. It reads nothing yet. If the body is
// encoded, Decode removes Content-Encoding and Content-Length from the header, and no layer may have more than limit bytes.
func Decode(body io.Reader, length int64, header http.Header, limit int64) (io.Reader, int64, error) {
	list, err := codings(header)
	if err != nil || len(list) == 0 {
		return body, length, err
	}
	if length > limit {
		return nil, 0, ErrTooLarge
	}
	header.Del("Content-Encoding")
	header.Del("Content-Length")
	for _, coding := range slices.Backward(list) {
		source := &watched{Reader: &Limited{Reader: body, Left: limit}}
		body = &decoder{coding: coding, source: source, encoded: bufio.NewReader(source)}
	}
	return body, -1, nil
}

// watched records the failure of a reader, so that a decoder does not report it as corruption.
type watched struct {
	io.Reader
	failure error
}

// Read implements io.Reader.
func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil && err != io.EOF { // a wrapped EOF is a failure
		w.failure = err
	}
	return n, err
}

// decoder removes one coding. An empty body stays empty.
type decoder struct {
	coding  string
	source  *watched
	encoded *bufio.Reader
	// decoded is nil before the first read.
	decoded io.Reader
}

// Read implements io.Reader.
func (d *decoder) Read(p []byte) (n int, err error) {
	if d.decoded == nil {
		err = d.open()
	}
	if err == nil {
		n, err = d.decoded.Read(p)
	}
	if errors.Is(err, io.EOF) {
		if _, err = d.encoded.Peek(1); err == nil {
			err = errors.New("data follows the end of the compressed stream")
		}
	}
	switch {
	case err == nil, d.source.failure == nil && errors.Is(err, io.EOF):
		return n, err
	case d.source.failure != nil:
		return n, d.source.failure
	}
	return n, fmt.Errorf("%w %s: %s", ErrCorrupt, d.coding, err.Error())
}

func (d *decoder) open() error {
	start, err := d.encoded.Peek(2)
	var decoded io.Reader
	switch {
	case len(start) == 0:
		return err
	case d.coding != "deflate":
		decoded, err = gzip.NewReader(d.encoded)
	case isZlib(start):
		decoded, err = zlib.NewReader(d.encoded)
	default: // RFC 9110, 8.4.1.2: some implementations leave out the zlib wrapper
		decoded, err = flate.NewReader(d.encoded), nil
	}
	if err == nil {
		d.decoded = decoded
	}
	return err
}

// isZlib reports whether a stream begins with the header of RFC 1950. Raw deflate would need a stored block with padding bits set for that.
func isZlib(start []byte) bool {
	return len(start) == 2 && start[0]&0x0f == 8 && start[0]>>4 <= 7 && (int(start[0])<<8|int(start[1]))%31 == 0
}
