package fs

import (
	"log/slog"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestQuietOnAShare(t *testing.T) {
	for _, c := range []struct {
		options     string
		share, warn bool
		want        time.Duration
	}{
		{"quiet-on-share: 45s", true, false, 45 * time.Second},
		{"quiet-on-share: 45s, after: keep", true, false, 45 * time.Second},
		{"quiet-on-share: 45s", false, false, 3 * time.Second},
		{"quiet-on-share: 45s, quiet: 5s", true, false, 5 * time.Second},
		{"quiet-on-share: 45s, temporary: .part", true, false, 0},
		{"marker: .done", true, false, 3 * time.Second},
		{"", true, true, 3 * time.Second},
		{"", false, false, 3 * time.Second},
	} {
		node, err := component.ParseYAML("{directory: in, " + c.options + "}")
		if err != nil {
			t.Fatal(err)
		}
		options := component.Parse(consumerSpec.Options, node, "")
		config := ReadConsumerConfig(options, component.Env{Logger: slog.New(slog.DiscardHandler)})
		isShare := func(string) bool { return c.share }
		if got, warned := config.quietHere(isShare), len(config.surveyShare(isShare)) > 0; got != c.want || warned != c.warn || options.Err() != nil {
			t.Errorf("%+v: quiet is %v, warned is %t, and the error %v", c, got, warned, options.Err())
		}
	}
}
