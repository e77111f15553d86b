package failedstore_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Content and metadata that an operator mends come back right, whatever the editor saves them in. Content that was no plain text stays
// byte for byte.
func TestFilesAsEditorsSaveThem(t *testing.T) {
	wide := func(text string) string {
		out := "\xff\xfe"
		for _, unit := range utf16.Encode([]rune(text)) {
			out += string([]byte{byte(unit), byte(unit >> 8)})
		}
		return out
	}
	latin := func(text string) string { return strings.ReplaceAll(text, "ü", "\xfc") }
	for name, save := range map[string]func(string) string{
		"UTF-8":                    func(text string) string { return text },
		"UTF-8 with a mark":        func(text string) string { return "\xef\xbb\xbf" + text },
		"Unicode, as Notepad says": wide,
		"ANSI":                     latin,
	} {
		for original, want := range map[string]string{`{"who": "Muller"}`: `{"who": "Müller"}`, "M\xfcller": latin(`{"who": "Müller"}`)} {
			if original[0] == 'M' && name != "ANSI" {
				continue
			}
			s := open(t, t.TempDir(), generous)
			f := ports.Failed{MessageID: "a", Workflow: "w", Attempts: 1, Payload: payload(t, []*mirrorv1.PayloadPart{
				part(original, text("fs_path", "/in/order-17.json"), text("town", "Koln")),
			})}
			if err := s.Put(t.Context(), f); err != nil {
				t.Fatal(err)
			}
			folder, _ := s.Folder("a")
			for file, content := range map[string]string{"payload.blob": `{"who": "Müller"}`, "metadata.properties": "town = Zürich\n"} {
				if err := os.WriteFile(filepath.Join(folder, file), []byte(save(content)), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			got, err := s.Get(t.Context(), "a")
			if err != nil {
				t.Fatal(err)
			}
			var p mirrorv1.Payload
			if err := proto.Unmarshal(got.Payload, &p); err != nil {
				t.Fatal(err)
			}
			mended := p.GetBatches()[0].GetParts()[0]
			if string(mended.GetContent()) != want || string(mended.GetMeta()[0].GetValue()) != "Zürich" {
				t.Errorf("%s: %q, %q", name, mended.GetContent(), mended.GetMeta()[0].GetValue())
			}
			list, err := s.List(t.Context())
			if err != nil || list[0].Source != "/in/order-17.json" {
				t.Errorf("the list says that it came from %q, %v", list[0].Source, err)
			}
		}
	}
}
