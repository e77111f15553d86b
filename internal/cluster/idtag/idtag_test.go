package idtag_test

import (
	"testing"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster/idtag"
)

func TestStoredForm(t *testing.T) {
	for stored, want := range map[string]idtag.Tag{
		"digest\nfailed":                         {},
		"\x1ftag n 3600  \ndigest\nfailed":       {Kind: idtag.Named, Remember: time.Hour},
		"\x1ftag o 0 v c\ndigest\nfailed":        {Kind: idtag.Original, Value: "v", Content: "c"},
		"\x1ftag a 315360000  c\ndigest\nfailed": {Kind: idtag.Amendment, Remember: 87600 * time.Hour, Content: "c"},
	} {
		if tag, rest := idtag.Cut(stored); tag != want || rest != "digest\nfailed" {
			t.Errorf("%q is read as %+v and %q", stored, tag, rest)
		}
		if written := want.On("\x1ftag n 1  \ndigest\nfailed"); written != stored {
			t.Errorf("%+v is written as %q", want, written)
		}
	}
}

func FuzzCut(f *testing.F) {
	for _, seed := range []string{"", "\x1ftag ", "\x1ftag o -1 v c\n", "\x1ftag o 5 v c later\nrest"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, receipt string) {
		if tag := idtag.Of(receipt); tag.Kind == idtag.Original && idtag.Of(tag.On("rest")) != tag {
			t.Errorf("%+v changes when it is written and read", tag)
		}
	})
}
