package mirror

import (
	"context"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/plugins/contract"
)

var _ contract.Lister = (*mirror)(nil)

// Entries implements contract.Lister.
func (m *mirror) Entries(_ context.Context, messageID string) (contract.EntryList, error) {
	r, err := m.current()
	if err != nil {
		return contract.EntryList{}, err
	}
	var view cachesync.View
	if messageID == "" {
		view = r.replicator.Entries()
	} else {
		view = r.replicator.Entry(messageID)
	}
	list := contract.EntryList{
		Entries: make([]contract.ListedEntry, 0, len(view.Entries)), State: view.State, MasterID: view.Master,
	}
	for i := range view.Entries {
		e := contract.ListedEntry{Entry: view.Entries[i], PayloadBytes: uint64(len(view.Entries[i].Payload))}
		if messageID == "" {
			e.Payload = nil
		}
		list.Entries = append(list.Entries, e)
	}
	return list, nil
}

// Finished implements contract.Finisher.
func (m *mirror) Finished(_ context.Context, ids []string, before contract.HeldMessages) ([]string, contract.HeldMessages, error) {
	r, err := m.current()
	if err != nil {
		return nil, contract.HeldMessages{}, err
	}
	finished, held := r.replicator.Finished(ids, before)
	return finished, held, nil
}

// Snapshot implements contract.Snapshotter.
func (m *mirror) Snapshot(_ context.Context, send func(*contract.SnapshotChunk) error) error {
	r, err := m.current()
	if err != nil {
		return err
	}
	return translate.SendSnapshot(r.replicator.Snapshot(), contract.SnapshotChunkBytes, send)
}

// Receipt implements contract.ReceiptKeeper.
func (m *mirror) Receipt(_ context.Context, id string) (string, error) {
	r, err := m.current()
	if err != nil {
		return "", err
	}
	return r.replicator.Receipt(id), nil
}
