package javascript

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestScripts(t *testing.T) {
	const limit = 32 << 20
	shared := newWorkers()
	defer shared.StopIdle()
	for _, c := range []struct {
		code, want string
		timeout    time.Duration
	}{
		{`message.addMetadata("n", message.getSize()); message.setContent(message.getContent() + message.getMetadataValue("x"))`, "Türnull map[n:4]", time.Minute},
		{`message.setContent(typeof seen); seen = 1`, "undefined map[]", time.Minute},
		{`message.addMetadata("n", 1); throw new Error("no order")`, "Tür map[] script: Error: no order", time.Minute},
		{`message.setContent("x", "ISO-8859-1")`, "cannot write ISO-8859-1", time.Minute},
		{`(function f() { f() })()`, "nested more than", time.Minute},
		{`(async function () { await 1; throw new Error("late") })()`, "Tür map[] script: Error: late", time.Minute},
		{`var p = Promise.reject("x"); (async () => { await 1; p.catch(e => message.setContent(e)) })()`, "x map[] <nil>", time.Minute},
		{`throw ""`, "Tür map[] script: ", time.Minute},
		{`message.setContent(new Date("2026-06-10").toLocaleString("en-GB", {timeZone: "Europe/London"}))`, "10/06/2026, 01:00:00 map", time.Minute},
		{`new Date().toLocaleDateString("ja-JP")`, "locale ja-JP is not supported", time.Minute},
		{`message.setContent("ñ".toLocaleUpperCase("es-ES"))`, "Ñ map", time.Minute},
		{`"i".toLocaleUpperCase("tr")`, "not supported", time.Minute},
		{`1.5.toLocaleString("de")`, "not supported", time.Minute},
		{`1n.toLocaleString("de")`, "not supported", time.Minute},
		{`[1].toLocaleString("de")`, "not supported", time.Minute},
		{`message.setContent([typeof [].seen, Array.prototype.seen = 1, [].constructor === Array])`, "undefined,1,true map", time.Minute},
		{`message.setContent("a".localeCompare("B", "en"))`, "-1 map", time.Minute},
		{`JSON.parse("[".repeat(1e6))`, "exceeded max depth", time.Minute},
		{`var a = []; a.push(a); a.flat(Infinity)`, "exceeded its max-memory", time.Minute},
		{`/^(?=a)(\w+\s?)*$/.test("a".repeat(60) + "!")`, "exceeded its timeout", 50 * time.Millisecond},
		{`Array.prototype.indexOf.call({length: 2 ** 50}, 1)`, "exceeded its timeout", 50 * time.Millisecond},
		{`try { JSON.parse("{") } catch (e) { message.setContent(e.name) }`, "SyntaxError map[] <nil>", time.Minute},
		{`var s = "x".repeat(3e4); s.replaceAll("x", s)`, "exceeded its max-memory", time.Minute},
		{`var all = []; for (;;) all.push("x".repeat(1e6))`, "exceeded its max-memory", time.Minute},
		{`for (;;) try { for (;;); } catch (e) {}`, "exceeded its timeout", time.Millisecond},
	} {
		s := &service{code: []byte(c.code), limits: limits{c.timeout, limit}, strict: true, log: slog.New(slog.DiscardHandler), workers: shared}
		parts, err := s.Process(t.Context(), []*component.Message{component.NewMessage([]byte("Tür")), component.NewMessage([]byte("Tür"))})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%s %v %v", parts[1].Content, parts[1].Metadata, parts[1].Err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.code, got, c.want)
		}
	}
}

func TestMetadataAndLogPassThroughTheWorker(t *testing.T) {
	var log strings.Builder
	s := &service{
		code:   []byte(`log.debug("hidden"); log.warn("n is {}", message.getMetadataValue("n")); message.removeMessageHeader("old"); message.setContent("")`),
		limits: limits{time.Minute, 1 << 28}, log: slog.New(slog.NewTextHandler(&log, nil)), workers: newWorkers(),
	}
	defer s.workers.StopIdle()
	parts, err := s.Process(t.Context(), []*component.Message{{Content: []byte("x"), Metadata: map[string]any{"n": 7, "old": "", "raw": "\xff"}}})
	if err != nil {
		t.Fatal(err)
	}
	if got := parts[0]; len(got.Content) != 0 || len(got.Metadata) != 2 || got.Metadata["n"] != 7 || got.Metadata["raw"] != "\xff" {
		t.Errorf("got %+v", got)
	}
	if !strings.Contains(log.String(), `WARN msg="n is 7"`) || strings.Contains(log.String(), "hidden") {
		t.Errorf("the log is %s", &log)
	}
}

// The looping script has more messages than there are processes.
func TestLoopingScriptLeavesAProcessForOthers(t *testing.T) {
	shared, log := newWorkers(), slog.New(slog.DiscardHandler)
	shared.common = make(slots, 1)
	defer shared.StopIdle()
	lines, logged := io.Pipe()
	looping := &service{
		code: []byte(`log.warn("begun"); for (;;) {}`), limits: limits{time.Hour, 1 << 28}, log: slog.New(slog.NewTextHandler(logged, nil)),
		workers: shared, reserve: make(slots, 1),
	}
	ctx, cancel := context.WithCancel(t.Context())
	var loops sync.WaitGroup
	defer loops.Wait()
	defer cancel()
	defer lines.Close()
	for range 3 * cap(shared.reserve) {
		loops.Go(func() { _, _ = looping.Process(ctx, []*component.Message{component.NewMessage(nil)}) }) // it ends by ctx
	}
	begun := bufio.NewScanner(lines)
	for range cap(shared.common) + 1 {
		begun.Scan()
	}
	sound := &service{code: []byte(`message.setContent("done")`), limits: limits{time.Minute, 1 << 28}, log: log, workers: shared, reserve: make(slots, 1)}
	limited, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	for range 2 {
		if parts, err := sound.Process(limited, []*component.Message{component.NewMessage(nil)}); err != nil || string(parts[0].Content) != "done" {
			t.Fatal(parts, err)
		}
	}
}
