package files_test

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// slowLister lists as file systems do: it reads the names first, and then leaves out those that have gone.
type slowLister struct {
	*client
	// between is called between the two steps, for the folder of staging folders.
	between func()
}

func (l slowLister) List(ctx context.Context, dir string, visit func(files.Entry) error) error {
	if path.Base(dir) != files.StagingRoot {
		return l.client.List(ctx, dir, visit)
	}
	var before []string
	err := l.client.List(ctx, dir, func(entry files.Entry) error {
		before = append(before, entry.Name)
		return nil
	})
	if err != nil {
		return err
	}
	l.between()
	return l.client.List(ctx, dir, func(entry files.Entry) error {
		if !slices.Contains(before, entry.Name) {
			return nil
		}
		return visit(entry)
	})
}

// Term 10 has written. While term 9 lists the staging folders, term 11 arrives and takes away that of term 10, so term 9 sees neither.
func TestFenceWhileAListingMissesHigherTerms(t *testing.T) {
	s := newServer("sftp")
	must(t, openProducer(t, s, "").Produce(t.Context(), part("ten", "", "x", 10)))

	removed, resume, finished := make(chan struct{}), make(chan struct{}), make(chan error)
	var tookTen, paused bool
	newest := open[*files.Producer](t.Context(), t, &client{server: s, inject: func(op, name string) fault {
		if tookTen && !paused {
			paused = true
			close(removed)
			<-resume
		}
		tookTen = tookTen || op == "rename" && strings.HasPrefix(path.Base(name), "10=")
		return noFault
	}}, component.KindProducer, "", "")

	var armed bool
	oldest := open[*files.Producer](t.Context(), t, slowLister{client: &client{server: s}, between: func() {
		if armed {
			armed = false
			go func() { finished <- newest.Produce(t.Context(), part("eleven", "", "x", 11)) }()
			<-removed
		}
	}}, component.KindProducer, "", "")

	armed = true
	if err := oldest.Produce(t.Context(), part("nine", "", "x", 9)); !errors.Is(err, files.ErrFenced) {
		t.Errorf("term 9: %v, want it fenced", err)
	}
	close(resume)
	must(t, <-finished)
	expectFiles(t, s, "out", map[string]string{"ten": "x", "eleven": "x"})
}

// A producer loses its staging folder to a higher term, and then a new one, because its listing has missed the terms above it.
func TestFenceReportsTheHigherTermAfterTwoLostFolders(t *testing.T) {
	s := newServer("sftp")
	var arriving []uint64
	oldest := open[*files.Producer](t.Context(), t, slowLister{client: &client{server: s}, between: func() {
		if len(arriving) > 0 {
			must(t, openProducer(t, s, "").Produce(t.Context(), part("newer", "", "x", arriving[0])))
			arriving = arriving[1:]
		}
	}}, component.KindProducer, "", "")

	arriving = []uint64{10, 11}
	if err := oldest.Produce(t.Context(), part("nine", "", "x", 9)); !errors.Is(err, files.ErrFenced) {
		t.Errorf("term 9: %v, want it fenced", err)
	}
	expectFiles(t, s, "out", map[string]string{"newer": "x"})
}
