package message_test

import (
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCodecKeepsEverything(t *testing.T) {
	values := map[string]any{
		"text": "a", "empty": "", "bytes": []byte{0, 1, 255}, "odd \xff": "\xfe", "truth": true, "nothing": nil,
		"whole": int64(math.MaxInt64), "negative": int64(-1), "fraction": 1.5, "list": []any{int64(1), "a", nil},
		"map": map[string]any{"a": map[string]any{"b": []any{2.5}}}, "html": "<&>",
	}
	first := service.NewMessage(nil)
	first.SetStructured(map[string]any{"b": 1, "a": []any{"x"}})
	for key, value := range values {
		first.MetaSetMut(key, value)
	}
	failed := service.NewMessage([]byte("\x00\xff"))
	failed.SetError(errors.New("no good"))
	before := []ports.Batch{
		message.NewBatch(service.MessageBatch{first, failed}),
		message.NewBatch(service.MessageBatch{service.NewMessage([]byte{})}),
		message.NewBatch(nil),
	}
	codec := message.Codec{}
	payload, err := codec.Marshal(before, component.FormatNewest)
	must(t, err)
	again, err := codec.Marshal(before, component.FormatNewest)
	must(t, err)
	if !slices.Equal(payload, again) {
		t.Error("the same batches gave other bytes")
	}
	after, err := codec.Unmarshal(payload)
	must(t, err)
	if len(after) != 3 || after[0].Parts() != 2 || after[1].Parts() != 1 || after[2].Parts() != 0 {
		t.Fatalf("batches: %v", after)
	}
	parts, err := message.From(after[0])
	must(t, err)
	for key, want := range values {
		if got, found := parts[0].MetaGetMut(key); !found || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is %#v, want %#v", key, got, want)
		}
	}
	if content, err := parts[0].AsBytes(); err != nil || string(content) != `{"a":["x"],"b":1}` {
		t.Errorf("content %q, %v", content, err)
	}
	if content, err := parts[1].AsBytes(); err != nil || string(content) != "\x00\xff" {
		t.Errorf("content %q, %v", content, err)
	}
	if err := after[0].Err(); err == nil || err.Error() != "no good" || after[1].Err() != nil {
		t.Errorf("failure %v", err)
	}
	third, err := codec.Marshal(after, component.FormatNewest)
	must(t, err)
	if !slices.Equal(payload, third) {
		t.Error("what came back gives other bytes")
	}
}

func TestCodecWritesWhatJSONCannotHoldAsText(t *testing.T) {
	part := service.NewMessage(nil)
	part.MetaSetMut("nan", math.NaN())
	part.MetaSetMut("time", time.Unix(0, 1).UTC())
	payload, err := message.Codec{}.Marshal([]ports.Batch{message.NewBatch(service.MessageBatch{part})}, component.FormatNewest)
	must(t, err)
	after, err := message.Codec{}.Unmarshal(payload)
	must(t, err)
	if got := after[0].Meta("nan"); got != "NaN" {
		t.Errorf("nan is %q", got)
	}
	if got := after[0].Meta("time"); got != "1970-01-01T00:00:00.000000001Z" {
		t.Errorf("time is %q", got)
	}
}

func TestCodecRefuses(t *testing.T) {
	if _, err := (message.Codec{}).Marshal([]ports.Batch{nil}, component.FormatNewest); err == nil {
		t.Error("a foreign batch was marshalled")
	}
	for name, meta := range map[string]*mirrorv1.PayloadMeta{
		"newer kind": {Key: []byte("a"), Kind: 99},
		"no kind":    {Key: []byte("a")},
		"bad JSON":   {Key: []byte("a"), Kind: mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_JSON, Value: []byte("{")},
		"two JSONs":  {Key: []byte("a"), Kind: mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_JSON, Value: []byte("1 2")},
	} {
		data, err := proto.Marshal(&mirrorv1.Payload{Batches: []*mirrorv1.PayloadBatch{
			{Parts: []*mirrorv1.PayloadPart{{Meta: []*mirrorv1.PayloadMeta{meta}}}},
		}})
		must(t, err)
		if _, err := (message.Codec{}).Unmarshal(data); err == nil {
			t.Errorf("%s was taken", name)
		}
	}
}

func TestCopyIsIndependentBothWays(t *testing.T) {
	part := service.NewMessage([]byte(`{"a":1}`))
	part.MetaSetMut("k", "original")
	original := message.NewBatch(service.MessageBatch{part})
	copied := original.Copy()
	copied.SetMeta("k", "copy")
	original.SetMeta("l", "original")
	change := func(batch ports.Batch, value string) {
		parts, err := message.From(batch)
		must(t, err)
		content, err := parts[0].AsStructuredMut()
		must(t, err)
		content.(map[string]any)["a"] = value
		parts[0].SetStructuredMut(content)
	}
	change(original, "o")
	change(copied, "c")
	for batch, want := range map[ports.Batch][3]string{
		original: {"original", "original", `{"a":"o"}`}, copied: {"copy", "", `{"a":"c"}`},
	} {
		parts, err := message.From(batch)
		must(t, err)
		content, err := parts[0].AsBytes()
		must(t, err)
		if got := [3]string{batch.Meta("k"), batch.Meta("l"), string(content)}; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if message.NewBatch(nil).Meta("k") != "" || message.NewBatch(nil).Err() != nil {
		t.Error("an empty batch has something")
	}
}

// What is lent or copied stays as it was when the batch is changed in place, any number of times.
func TestLentMessagesStayAsTheyAre(t *testing.T) {
	part := service.NewMessage([]byte(`{"a":1}`))
	part.MetaSetMut("k", "first")
	batch := message.NewBatch(service.MessageBatch{part})
	var lent []service.MessageBatch
	for _, value := range []string{"second", "third"} {
		messages, err := message.Lend(batch, message.WritesAnywhere)
		must(t, err)
		lent = append(lent, messages)
		batch.SetMeta("k", value)
		own, err := message.From(batch)
		must(t, err)
		content, err := own[0].AsStructuredMut()
		must(t, err)
		content.(map[string]any)["a"] = value
		own[0].SetStructuredMut(content)
	}
	for i, want := range [][2]string{{"first", `{"a":1}`}, {"second", `{"a":"second"}`}} {
		content, err := lent[i][0].AsBytes()
		must(t, err)
		if k, _ := lent[i][0].MetaGet("k"); k != want[0] || string(content) != want[1] {
			t.Errorf("%d: k is %q, content %s", i, k, content)
		}
	}
	if batch.Meta("k") != "third" {
		t.Errorf("k is %q", batch.Meta("k"))
	}
}

// A hash that a service has put into an object is bytes for the next one, also if that runs after a retry or on another node.
func TestCodecKeepsTypesInContent(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	for name, content := range map[string]any{
		"object": map[string]any{
			"hash": []byte{0, 255}, "none": []byte{}, "text": "AP8=", "list": []any{"a", map[string]any{"b": []byte("x"), "c": at}, []any{[]byte("y")}}, "n": json.Number("1.10"),
		},
		"list": []any{[]byte("x"), nil, true}, "time": at, "plain": map[string]any{"a": "b"},
	} {
		part := service.NewMessage(nil)
		part.SetStructuredMut(content)
		batches := []ports.Batch{message.NewBatch(service.MessageBatch{part})}
		payload, err := message.Codec{}.Marshal(batches, component.FormatNewest)
		must(t, err)
		back, err := message.Codec{}.Unmarshal(payload)
		must(t, err)
		messages, err := message.From(back[0])
		must(t, err)
		got, err := messages[0].AsStructured()
		must(t, err)
		if !reflect.DeepEqual(got, content) {
			t.Errorf("%s: got %#v, want %#v", name, got, content)
		}
		again, err := message.Codec{}.Marshal(back, component.FormatNewest)
		must(t, err)
		if !slices.Equal(again, payload) {
			t.Errorf("%s: %q became %q", name, payload, again)
		}
	}
}

// What a person has mended need not have them any more.
func TestTypesOfMendedContent(t *testing.T) {
	for _, content := range []string{`no JSON`, `{"b":1}`, `{"a":[]}`, `{"a":["???"]}`, `7`, ``} {
		payload, err := proto.Marshal(&mirrorv1.Payload{Batches: []*mirrorv1.PayloadBatch{{
			Parts: []*mirrorv1.PayloadPart{{Content: []byte(content), Types: []byte(`{"bytes":[["a",0]],"times":[["a",0,"b"],["a",1e300]]}`)}},
		}}})
		must(t, err)
		batches, err := message.Codec{}.Unmarshal(payload)
		must(t, err)
		messages, err := message.From(batches[0])
		must(t, err)
		if got, err := messages[0].AsBytes(); err != nil || string(got) != content {
			t.Errorf("%q became %q, %v", content, got, err)
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	part := service.NewMessage([]byte("content"))
	part.MetaSetMut("a", "b")
	part.MetaSetMut("n", int64(1))
	part.SetError(errors.New("no"))
	payload, err := message.Codec{}.Marshal([]ports.Batch{message.NewBatch(service.MessageBatch{part})}, component.FormatNewest)
	must(f, err)
	f.Add(payload)
	typed := service.NewMessage(nil)
	typed.SetStructuredMut(map[string]any{"a": []any{[]byte("x"), time.Unix(1, 0)}})
	payload, err = message.Codec{}.Marshal([]ports.Batch{message.NewBatch(service.MessageBatch{typed})}, component.FormatNewest)
	must(f, err)
	f.Add(payload)
	f.Add([]byte{})
	f.Add([]byte{0x0a, 4, 0x0a, 2, 0x30, 1}) // a part with a place, but no number of places
	f.Fuzz(func(t *testing.T, data []byte) {
		batches, err := message.Codec{}.Unmarshal(data)
		if err != nil {
			return
		}
		first, err := message.Codec{}.Marshal(batches, component.FormatNewest)
		must(t, err)
		batches, err = message.Codec{}.Unmarshal(first)
		must(t, err)
		second, err := message.Codec{}.Marshal(batches, component.FormatNewest)
		must(t, err)
		if !slices.Equal(first, second) {
			t.Errorf("%x became %x", first, second)
		}
	})
}

func BenchmarkCodec(b *testing.B) {
	part := service.NewMessage(make([]byte, 1024))
	for _, key := range []string{"fs_name", "fs_path", "fs_dir", "fs_size", "fs_mod_time", "message-id", "term"} {
		part.MetaSetMut(key, "some value of usual length")
	}
	batches := []ports.Batch{message.NewBatch(service.MessageBatch{part})}
	b.ReportAllocs()
	for b.Loop() {
		payload, err := message.Codec{}.Marshal(batches, component.FormatNewest)
		must(b, err)
		_, err = message.Codec{}.Unmarshal(payload)
		must(b, err)
	}
}
