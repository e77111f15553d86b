package compression

import (
	"bytes"
	"strings"
	"testing"

	"github.com/pierrec/lz4/v4"
)

func TestLZ4Padding(t *testing.T) {
	algorithm, err := Find("lz4")
	if err != nil {
		t.Fatal(err)
	}
	plain := strings.Repeat("order\x00", 20_000) + "\x00\x00\x00\x00" // two blocks
	for name, options := range map[string][]lz4.Option{
		"default": nil, "no checksum": {lz4.ChecksumOption(false)}, "all fields": {lz4.BlockChecksumOption(true), lz4.SizeOption(uint64(len(plain)))},
	} {
		var buffer bytes.Buffer
		writer := lz4.NewWriter(&buffer)
		if err := writer.Apply(append(options, lz4.BlockSizeOption(lz4.Block64Kb))...); err != nil {
			t.Fatal(err)
		}
		if _, err := writer.Write([]byte(plain)); err != nil || writer.Close() != nil {
			t.Fatal(name, err)
		}
		frame := buffer.String()
		for content, want := range map[string]string{
			frame: plain, frame + "\n": plain, frame + "\r\n": plain, frame + strings.Repeat("\x00", 512): plain, frame + frame + "\n": plain + plain,
			frame + "x": "", frame + "\nmore": "", frame + "\n" + frame: "", frame + frame[:4]: "", frame[:len(frame)-1]: "", frame[:len(frame)-4]: "", "\n": "",
		} {
			got, err := algorithm.Decompress(t.Context(), []byte(content), 0)
			if (err != nil) != (want == "") || err == nil && string(got) != want {
				t.Errorf("%s, %d bytes for a frame of %d: got %d bytes, want %d; error: %v", name, len(content), len(frame), len(got), len(want), err)
			}
		}
	}
}
