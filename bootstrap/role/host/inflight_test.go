package host_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// listingMirror lists what it has.
type listingMirror struct {
	*fakeMirror
	err error
}

func (m *listingMirror) Entries(_ context.Context, id string) (contract.EntryList, error) {
	list := contract.EntryList{MasterID: "b", Entries: []contract.ListedEntry{{Entry: contract.Entry{MessageID: "m" + id}, PayloadBytes: 5}}}
	return list, m.err
}

func (m *listingMirror) Finished(_ context.Context, ids []string, before contract.HeldMessages) ([]string, contract.HeldMessages, error) {
	return ids, before, m.err
}

// A node says what its mirror has while it stands by, and why it cannot.
func TestInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setStage(t, true, nil, func(*stage, *host.Options) {})
		synctest.Wait()
		refused := func(wants error, text string) {
			t.Helper()
			if _, err := s.node.Mirror().InFlight(t.Context(), ""); err == nil || errors.Is(err, host.ErrNoMirror) != (wants != nil) || !strings.Contains(err.Error(), text) {
				t.Errorf("%v; want %q", err, text)
			}
		}
		refused(host.ErrNoMirror, "no mirror that lists its messages")
		finished := func() ([]string, error) {
			ids, _, err := s.node.Mirror().Finished(t.Context(), []string{"a"}, contract.HeldMessages{})
			return ids, err
		}
		if _, err := finished(); !errors.Is(err, host.ErrNoMirror) {
			t.Error(err)
		}
		m := &listingMirror{fakeMirror: s.mirror}
		s.node.MirrorUp(m)
		for _, id := range []string{"", "7"} {
			list, err := s.node.Mirror().InFlight(t.Context(), id)
			if err != nil || len(list.Entries) != 1 || list.Entries[0].MessageID != "m"+id || list.MasterID != "b" {
				t.Errorf("%+v, %v", list, err)
			}
		}
		if ids, err := finished(); err != nil || len(ids) != 1 {
			t.Errorf("finished are %v, %v", ids, err)
		}
		m.err = fmt.Errorf("plugin cachesync: %w", contract.ErrNotServed)
		if _, err := finished(); !errors.Is(err, host.ErrNoMirror) {
			t.Error(err)
		}
		refused(host.ErrNoMirror, "the cachesync plugin is older than this bootstrap")
		m.err = errors.New("it is broken")
		refused(nil, "it is broken")
		s.node.MirrorDown(errors.New("it has died"))
		refused(nil, "the cachesync plugin is down")
		s.stop()
		if err := <-s.ended; err != nil {
			t.Error(err)
		}
	})
}

func TestInFlightWithoutMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setStage(t, true, nil, func(_ *stage, opt *host.Options) { opt.Mirror = false })
		if _, err := s.node.Mirror().InFlight(t.Context(), ""); !errors.Is(err, host.ErrNoMirror) || err.Error() != "this node has no mirror" {
			t.Error(err)
		}
		s.stop()
		if err := <-s.ended; err != nil {
			t.Error(err)
		}
	})
}
