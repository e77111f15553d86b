package frame

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// events returns what a reader finds in a stream, up to its end.
func events(in io.Reader, limit int) (found []string) {
	r := NewReader(in, limit)
	for {
		skipped, err := r.Begin()
		if skipped > 0 {
			found = append(found, fmt.Sprint("skipped ", skipped))
		}
		if err != nil {
			return found
		}
		switch content, err := r.Content(); {
		case err == nil:
			found = append(found, "frame "+string(content))
		case errors.Is(err, ErrTooLarge):
			found = append(found, "large "+string(content))
		case errors.Is(err, ErrAbandoned):
			found = append(found, "abandoned")
		default:
			return append(found, err.Error())
		}
	}
}

func TestReader(t *testing.T) {
	for stream, want := range map[string]string{
		"\vone\x1c\r\vtwo\x1c\r":                "frame one,frame two",
		"\r\n\x00\vone\x1c\r\r\n \vtwo\x1c\r\n": "frame one,frame two",
		"GET\vone\x1c\r\x1c\rx\vtwo\x1c\rend":   "skipped 3,frame one,skipped 2,frame two,skipped 3",
		"\v\x1c\r":                              "frame ",
		"\va\x1cb\x1c\x1c\r":                    "frame a\x1cb\x1c",
		"\va\vb\v\x1c\r":                        "frame a\vb\v",
		"\va\vMSH is\x1c\r":                     "frame a\vMSH is",
		"\vhalf\vMSH|two\x1c\r":                 "abandoned,frame MSH|two",
		"\v\vMSH|a\x1c\r":                       "abandoned,frame MSH|a",
		"\v0123456789\x1c\r":                    "frame 0123456789",
		"\v0123456789a\x1c\r\vtwo\x1c\r":        "large 0123456789,frame two",
		"\v0123456789abcdef\vMSH|\x1c\r":        "abandoned,frame MSH|",
		"\vone\x1c":                             "unexpected EOF",
	} {
		for _, in := range []io.Reader{strings.NewReader(stream), iotest.OneByteReader(strings.NewReader(stream))} {
			if got := strings.Join(events(in, 10), ","); got != want {
				t.Errorf("%q: got %q, want %q", stream, got, want)
			}
		}
	}
}

func TestMemoryOfALargeFrameIsRequested(t *testing.T) {
	const limit = 3 * Small
	for size, want := range map[int]int{Small - 1: 0, Small: Small, limit: limit + 1 - Small, 10 * limit: limit + 1 - Small} {
		r, got := NewReader(bytes.NewReader(Wrap(make([]byte, size))), limit), 0
		r.Grow = func(bytes int) error { got += bytes; return nil }
		_, _ = r.Begin()
		if _, err := r.Content(); got != want || (err != nil) != (size > limit) {
			t.Errorf("%d bytes: requested %d, want %d; %v", size, got, want, err)
		}
	}
	r := NewReader(bytes.NewReader(Wrap(make([]byte, limit))), limit)
	r.Grow = func(int) error { return io.ErrShortBuffer }
	_, _ = r.Begin()
	if _, err := r.Content(); !errors.Is(err, io.ErrShortBuffer) {
		t.Errorf("without memory: %v", err)
	}
}

// FuzzReader: the result does not depend on how the stream is split, and no bytes before a sound message damage it.
func FuzzReader(f *testing.F) {
	for _, seed := range []string{"\vMSH|a\x1c\r", "\v\v\x1c\x1c\r\r", "x\vMSH", "\vMSH|\vMSH|\x1c", "\v" + strings.Repeat("a", 40)} {
		f.Add([]byte(seed), []byte("PID|1"), uint8(20))
	}
	f.Fuzz(func(t *testing.T, noise, rest []byte, size uint8) {
		limit, message := int(size), append([]byte("MSH|"), rest...)
		stream := append(slices.Clone(noise), Wrap(message)...)
		whole := events(bytes.NewReader(stream), limit)
		if split := events(iotest.OneByteReader(bytes.NewReader(stream)), limit); !slices.Equal(whole, split) {
			t.Fatalf("whole %q, split %q", whole, split)
		}
		for _, event := range whole {
			if content, is := strings.CutPrefix(event, "frame "); is && (len(content) > limit || !bytes.Contains(stream, Wrap([]byte(content)))) {
				t.Fatalf("%q is no frame of the stream within the limit", content)
			}
		}
		if Check(message) == nil && len(message) <= limit && whole[len(whole)-1] != "frame "+string(message) {
			t.Fatalf("the message is lost: %q", whole)
		}
	})
}
