package fs_test

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

func TestFileIsNotClaimedUntilTheBudgetHasRoom(t *testing.T) {
	dir := t.TempDir()
	config := consumerConfig(dir)
	memory := budget.New(1000*budget.Overhead, slog.New(slog.DiscardHandler))
	write(t, join(dir, "a"), strings.Repeat("a", 600))
	write(t, join(dir, "b"), strings.Repeat("b", 600))
	consumer := bridgeConsumer(t, config).Consumer(memory)
	must(t, consumer.Open(t.Context()))
	defer func() { must(t, consumer.Close(t.Context())) }()
	first := receive(t, consumer)

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for memory.Usage().Waiting == 0 && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
	}()
	if delivery, err := consumer.Receive(ctx); err == nil {
		t.Fatalf("delivered %s", delivery.MessageID)
	}
	_, err := os.Stat(join(dir, "b"))
	must(t, err)

	first.Memory.Release()
	if got, used := content(t, receive(t, consumer)), memory.Usage().Used; got[0] != 'b' || used != 600 {
		t.Errorf("delivered %.10q, and %d bytes are reserved", got, used)
	}
}

func TestAdviceOnLargeFilesIsTrue(t *testing.T) {
	dir, out := t.TempDir(), &log{}
	config := consumerConfig(dir)
	config.Logger, config.MaxSize, config.MaxMirrored = out.logger(), 3, 5
	write(t, join(dir, "a"), "12345")
	write(t, join(dir, "b"), "123456")
	write(t, join(dir, "c"), "1")
	receive(t, openConsumer(t, config))
	if out.count("has 5 bytes, max-size is 3: move it away, or raise max-size") != 1 || out.count("raise") != 1 || out.count("the mirror takes at most 5") != 1 {
		t.Error("the log does not have one line with each advice")
	}
}
