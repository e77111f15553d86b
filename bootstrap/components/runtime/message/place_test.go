package message_test

import (
	"slices"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A receiver knows a part by its place. Where others have left the message, that outlives a takeover.
func TestPlacesOutliveTheMirror(t *testing.T) {
	var messages service.MessageBatch
	for _, content := range []string{"a", "b", "c"} {
		messages = append(messages, service.NewMessage([]byte(content)))
	}
	batch := message.NewBatch(messages)
	batch.Replace(map[int][]ports.Batch{1: nil})
	data, err := message.Codec{}.Marshal([]ports.Batch{batch}, component.FormatNewest)
	if err != nil {
		t.Fatal(err)
	}
	back, err := message.Codec{}.Unmarshal(data)
	if err != nil {
		t.Fatal(err)
	}
	for name, batch := range map[string]ports.Batch{"before": batch, "after": back[0]} {
		messages, err := message.From(batch)
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []int{0, 2} {
			if at, of := message.PlaceOf(messages, i); at != want || of != 3 {
				t.Errorf("%s: part %d is %d of %d, want %d of 3", name, i, at, of, want)
			}
		}
	}
}

// A part that was tried again comes back to its place. If it has become several, no two parts have the same place.
func TestPlacesOfPartsThatCameBack(t *testing.T) {
	for name, test := range map[string]struct {
		back []string
		want []int
	}{
		"one":     {back: []string{"B"}, want: []int{0, 1, 2}},
		"several": {back: []string{"B1", "B2", "B3"}, want: []int{0, 1, 2, 3, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			batch := message.NewBatch(service.MessageBatch{
				service.NewMessage([]byte("a")), service.NewMessage([]byte("b")), service.NewMessage([]byte("c")), service.NewMessage([]byte("d")),
			})
			batch.Replace(map[int][]ports.Batch{3: nil})
			var back service.MessageBatch
			for _, text := range test.back {
				back = append(back, service.NewMessage([]byte(text)))
			}
			batch.Replace(map[int][]ports.Batch{1: {message.NewBatch(back)}})
			var got []int
			for i := range batch.Messages() {
				index, of := message.PlaceOf(batch.Messages(), i)
				got = append(got, index)
				if name == "one" && of != 4 {
					t.Errorf("part %d is one of %d", i, of)
				}
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("%v, want %v", got, test.want)
			}
		})
	}
}

// Some processors make new messages that know nothing of their places, perhaps of a few parts only.
func TestPlacesThatAServiceForgets(t *testing.T) {
	batch := message.NewBatch(service.MessageBatch{
		service.NewMessage([]byte("a")), service.NewMessage([]byte("b")), service.NewMessage([]byte("c")), service.NewMessage([]byte("d")),
	})
	batch.Replace(map[int][]ports.Batch{1: nil})
	made := batch.Messages()
	made[2] = service.NewMessage([]byte("D"))
	message.Trace([]service.MessageBatch{made}, 3, func(err error) error { return err })
	for i := range made {
		if at, _ := message.PlaceOf(made, i); at != i {
			t.Errorf("part %d has place %d", i, at)
		}
	}
}
