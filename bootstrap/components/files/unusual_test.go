package files_test

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// busy reports a collected file as missing once, as FTP does for a file that a virus scanner has locked.
type busy struct {
	*client
	reported bool
}

func (c *busy) Stat(ctx context.Context, name string) (files.Entry, error) {
	if strings.HasSuffix(name, ".data") && !c.reported {
		c.reported = true
		return files.Entry{}, fs.ErrNotExist
	}
	return c.client.Stat(ctx, name)
}

func TestCollectedFileIsBusy(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		producer := open[*files.Producer](t.Context(), t, &busy{client: &client{server: s}}, component.KindProducer, "", "collect: {count: 2}")
		produceAll(t.Context(), t, producer, 1, nil, "1", "2")
		expectFiles(t, s, "out", map[string]string{"1": "head\n1\n2\n"})
	}, "ftp")
}

// picky refuses to give a file the name bad.
type picky struct{ *client }

func (c picky) Rename(ctx context.Context, from, to string, replace bool) error {
	if to == "out/bad" {
		return component.Content(errors.New("invalid name"))
	}
	return c.client.Rename(ctx, from, to, replace)
}

// once is a workflow that does not retry.
type once struct{ workflow }

func (once) Repeat(_ context.Context, err error, _ int) error { return err }

func TestCollectWithARefusedName(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		producer := open[*files.Producer](t.Context(), t, picky{&client{server: s}}, component.KindProducer, "", "name: a, collect: {count: 1}")
		produce := func(name string) error {
			return producer.Produce(component.WithGathering(t.Context(), once{workflow{taken: func() {}}}), part(name, name, "x", 1))
		}
		for _, name := range []string{"a\nb", `a\b`, "a\xffb"} {
			if failed, is := errors.AsType[*component.PartErrors](produce(name)); !is || !component.IsContent(failed.Failed[0]) {
				t.Errorf("%q: got %v, want a content failure", name, failed)
			}
		}
		for _, name := range []string{"bad", "good"} { // the first is committed, and the second is not at fault
			if err := produce(name); err == nil || component.IsContent(err) || !strings.Contains(err.Error(), ".data") {
				t.Fatalf("%s: got %v, want a temporary failure that names the staged file", name, err)
			}
		}
		for name := range s.files {
			if strings.HasSuffix(name, ".data") {
				must(t, (&client{server: s}).Rename(t.Context(), name, "out/moved", false))
			}
		}
		must(t, errors.Join(produce("bad"), produce("good")))
		expectFiles(t, s, "out", map[string]string{"moved": "x\n", "good": "x\n"})
	}, "sftp")
}

func TestCollectWithAnUnusualSourceName(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		parts := part("id", "", "x", 1)
		parts[0].Metadata = map[string]any{files.MetaName: "M\xfcller\\a.csv"}
		must(t, openProducer(t, s, "collect: {count: 1}").Produce(t.Context(), parts))
		expectFiles(t, s, "out", map[string]string{"id-M_ller_a.csv": "x\n"})
	}, "s3")
}
