package files_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/internal/logid"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The default name of a file has the id of its message, with the values in that.
func TestTheLogHasNoNameOfAProducedFile(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		var log strings.Builder
		withoutIDs := &slog.HandlerOptions{ReplaceAttr: func(_ []string, attr slog.Attr) slog.Attr { return logid.Attr(attr) }}
		env := component.Env{Path: "a/c/w/send", Logger: slog.New(redact.HandlerWithoutValues(slog.NewTextHandler(&log, withoutIDs)))}
		made, err := buildIn(&client{server: s}, component.KindProducer, env, "")
		must(t, err)
		must(t, made.Open(t.Context()))
		for _, content := range []string{"first", "corrected"} {
			must(t, made.(*files.Producer).Produce(t.Context(), part("a/c/w/consumer@Qzxkey!send/1", "", content, 1)))
		}
		must(t, made.Close(t.Context()))
		if got := log.String(); !strings.Contains(got, "a part is not written") || strings.Contains(got, "Qzxkey") {
			t.Errorf("the log has %s", got)
		}
	})
}
