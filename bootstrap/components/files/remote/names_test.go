package remote

import (
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestBackslashesInNames(t *testing.T) {
	for name, refused := range map[string]bool{
		`out/..\x`: true, `out/id-a\..\..\x`: true, `out/a\../x`: true,
		`out/a\b`: false, `out/a..\b`: false, `../out/x`: false,
	} {
		if err := CheckNewName(name); component.IsContent(err) != refused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
