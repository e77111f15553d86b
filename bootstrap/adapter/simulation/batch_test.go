package simulation_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// part is one order. Its name never changes. Trail has the id of each service that it has passed.
type part struct {
	Name, Trail string
	// Bad is the step that refuses its content until an operator corrects it; Lines are the parts that it contains before it is split.
	Bad   string
	Lines []part
	Meta  map[string]string
	Place *[2]int
	// Stamp is what a mapping with now() has added.
	Stamp int            `json:",omitempty"`
	Part  ports.PartName `json:",omitempty"`
	err   error
}

// batch is a ports.Batch that keeps places as the real one does.
type batch struct {
	List    []part
	respond func(component.Response)
	scope   ports.KeyScope
}

func (*batch) DropCredentials(map[string]bool) bool { return false }
func (*batch) Unreadable() error                    { return nil }
func (*batch) ByReference() bool                    { return false }
func (*batch) Metadata() map[string]string          { return nil }
func (*batch) Contents() ([][]byte, error)          { return nil, errors.ErrUnsupported }
func (*batch) RemoveMeta(string)                    {}
func (b *batch) Size() int64                        { return int64(b.Parts()) << 10 }

func (b *batch) Parts() int { return len(b.List) }
func (b *batch) Err() error { return nil }

func (b *batch) Name(i int) ports.PartName        { return b.List[i].Part }
func (b *batch) SetKeyScope(scope ports.KeyScope) { b.scope = scope }

func (b *batch) SetNames(names []ports.PartName) {
	for i, name := range names {
		b.List[i].Part = name
	}
}

func (b *batch) Digest(i int) ports.Digest {
	p := b.List[i]
	return ports.DigestOf(p.Name, p.Trail, p.Bad, fmt.Sprint(p.Stamp, p.Lines))
}

func (b *batch) Meta(key string) string {
	if len(b.List) == 0 {
		return ""
	}
	return b.List[0].Meta[key]
}

func (b *batch) SetMeta(key, value string) {
	for i := range b.List {
		meta := map[string]string{}
		maps.Copy(meta, b.List[i].Meta)
		meta[key], b.List[i].Meta = value, meta
	}
}

func (b *batch) Failures() (all []ports.PartFailure) {
	for i, p := range b.List {
		if p.err != nil {
			all = append(all, ports.PartFailure{Part: i, From: i, Err: p.err})
		}
	}
	return all
}

func (b *batch) ClearErr() {
	for i := range b.List {
		b.List[i].err = nil
	}
}

func (b *batch) Part(i int) ports.Batch {
	p := b.List[i]
	p.Place = nil
	return &batch{List: []part{p}}
}

func (b *batch) Place(i int) (index, total int) {
	if place := b.List[i].Place; place != nil {
		return place[0], place[1]
	}
	return i, len(b.List)
}

func (b *batch) SetPlace(index, total int) { b.List[0].Place = &[2]int{index, total} }

func (b *batch) Replace(with map[int][]ports.Batch) {
	var list []part
	for i, p := range b.List {
		index, total := b.Place(i)
		if others, replaced := with[i]; replaced && len(others) == 0 {
			continue
		} else if replaced {
			p = others[0].(*batch).List[0]
		}
		p.Place = &[2]int{index, total}
		list = append(list, p)
	}
	b.List = list
}

func (b *batch) Copy() ports.Batch { return &batch{List: slices.Clone(b.List), scope: b.scope} }

// codec is a ports.Codec. With forgets it loses the key of a part's first attempt.
type codec struct{ forgets, losesOriginal, losesEnvelope bool }

func (codec) WithoutCredentials(payload []byte) ([]byte, error) { return payload, nil }

func (codec) Marshal(batches []ports.Batch, _ ports.FormatVersion) ([]byte, error) {
	return json.Marshal(batches)
}
func (codec) Format([]byte) ports.FormatVersion { return component.FormatNewest }

func (c codec) Unmarshal(payload []byte) (batches []ports.Batch, err error) {
	var all []*batch
	err = json.NewDecoder(bytes.NewReader(payload)).Decode(&all)
	for _, b := range all {
		if c.forgets {
			b.SetMeta(flow.MetaFirstAttempt, "")
		}
		batches = append(batches, b)
	}
	return batches, err
}

// WithEnvelope implements ports.Codec. JSON has no tab.
func (c codec) WithEnvelope(payload, envelope []byte) []byte {
	if c.losesEnvelope {
		return payload
	}
	return slices.Concat(payload, []byte("\t"), envelope)
}

func (codec) Envelope(payload []byte) []byte {
	if i := bytes.LastIndexByte(payload, '\t'); i >= 0 {
		return payload[i+1:]
	}
	return nil
}

func (codec) Parts(payload []byte) int { return len(partsIn(payload)) }

func partsIn(payload []byte) (parts []part) {
	batches, _ := codec{}.Unmarshal(payload)
	for _, b := range batches {
		parts = append(parts, b.(*batch).List...)
	}
	return parts
}

// names returns the names of the orders in some parts.
func names(parts []part) (all []string) {
	for _, p := range parts {
		if all = append(all, names(p.Lines)...); p.Lines == nil {
			all = append(all, p.Name)
		}
	}
	return all
}

func (c codec) MarshalUpTo(batches []ports.Batch, format ports.FormatVersion, limit int64) ([]byte, error) {
	payload, err := c.Marshal(batches, format)
	if int64(len(payload)) > limit {
		return nil, ports.ErrPayloadTooLarge
	}
	return payload, err
}
