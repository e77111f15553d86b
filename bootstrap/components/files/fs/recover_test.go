package fs_test

import "testing"

// A file that Interlok or an earlier master has left claimed is delivered under its original name, and the log names it once.
func TestRecoveryOfAClaimedFileIsLogged(t *testing.T) {
	dir := t.TempDir()
	write(t, join(dir, "left.xml.wip"), "left")
	write(t, join(dir, "new.xml"), "new")
	out := &log{}
	config := consumerConfig(dir)
	config.Logger = out.logger()
	consumer := openConsumer(t, config)
	for _, want := range []string{"left.xml", "new.xml"} {
		delivery := receive(t, consumer)
		if got := delivery.Batch.Meta("fs_name"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		must(t, delivery.Settle(t.Context(), nil))
	}
	if out.count("recovering a file") != 1 || out.count("left.xml.wip") != 1 {
		t.Error("want one log line, which names left.xml.wip")
	}
}
