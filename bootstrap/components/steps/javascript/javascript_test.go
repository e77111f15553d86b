package javascript

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestScripts(t *testing.T) {
	const limit = 8 << 20
	for _, c := range []struct {
		code, want string
		timeout    time.Duration
	}{
		{`message.addMetadata("n", message.getSize()); message.setContent(message.getContent() + message.getMetadataValue("x"))`, "Türnull map[n:4]", time.Minute},
		{`message.setContent(typeof seen); seen = 1`, "undefined map[]", time.Minute},
		{`message.addMetadata("n", 1); throw new Error("no order")`, "Tür map[] script: Error: no order", time.Minute},
		{`message.setContent("x", "ISO-8859-1")`, "cannot write ISO-8859-1", time.Minute},
		{`(function f() { f() })()`, "nested more than", time.Minute},
		{`JSON.parse('[{"a":'.repeat(501))`, "JSON.parse: the text is nested more than", time.Minute},
		{`message.setContent(JSON.parse(JSON.stringify(['"' + "[".repeat(2000)]), (k, v) => v.length))`, "1 map[] <nil>", time.Minute},
		{`try { JSON.parse("{") } catch (e) { message.setContent(e.name) }`, "SyntaxError map[] <nil>", time.Minute},
		{`"x".repeat(1e10)`, "exceed max-memory", time.Minute},
		{`var all = []; for (;;) all.push("x".repeat(1e6))`, "exceeded its max-memory", time.Minute},
		{`for (;;) try { for (;;); } catch (e) {}`, "exceeded its timeout", time.Millisecond},
	} {
		s := &service{timeout: c.timeout, maxMemory: limit, log: slog.New(slog.DiscardHandler)}
		s.prelude, _ = Compile(fmt.Sprintf(restrictions, limit))
		s.program, _ = Compile(c.code)
		parts, err := s.Process(t.Context(), []*component.Message{component.NewMessage([]byte("Tür")), component.NewMessage([]byte("Tür"))})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%s %v %v", parts[1].Content, parts[1].Metadata, parts[1].Err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.code, got, c.want)
		}
	}
}
