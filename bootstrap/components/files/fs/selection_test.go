package fs_test

import (
	"os"
	"slices"
	"testing"
	"time"
)

func TestHiddenFilesAndMinimumAge(t *testing.T) {
	dir := t.TempDir()
	must(t, os.Mkdir(join(dir, ".folder"), 0o755))
	old := time.Now().Add(-2 * time.Hour)
	for _, name := range []string{".old", "old", ".understudy-note", ".0123456789abcdef.part", ".folder/old"} {
		write(t, join(dir, name), name)
		must(t, os.Chtimes(join(dir, name), old, old))
	}
	write(t, join(dir, "new"), "new")
	config := consumerConfig(dir)
	config.Recursive, config.Filter.Hidden, config.MinAge = true, true, time.Hour
	consumer := openConsumer(t, config)
	if got, want := delivered(t, consumer, 2), []string{".old", "old"}; !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	<-consumer.Rescanned()
	write(t, join(dir, "z"), "z")
	must(t, os.Chtimes(join(dir, "z"), old, old))
	if got := delivered(t, consumer, 1); got[0] != "z" {
		t.Fatalf("got %q, want the old file that comes after the new one", got)
	}
	must(t, os.Chtimes(join(dir, "new"), old, old))
	if got := delivered(t, consumer, 1); got[0] != "new" {
		t.Errorf("got %q, want the file that is old now", got)
	}
}
