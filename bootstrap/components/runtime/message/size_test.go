package message_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"
	"google.golang.org/protobuf/proto"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

func limitResults(t *testing.T, size int64) {
	t.Helper()
	before := budget.CurrentLimits()
	budget.SetLimits(budget.Limits{Size: size, Parts: before.Parts})
	t.Cleanup(func() { budget.SetLimits(before) })
}

func isLimit(err error) bool { return errors.As(err, new(*budget.LimitError)) }

func TestSizesOfValues(t *testing.T) {
	limitResults(t, 50_000)
	var doubled, deep any = "x", "x"
	for range 200 {
		doubled, deep = []any{doubled, doubled}, []any{deep}
	}
	aliases := func(n int) error {
		var node yaml.Node
		must(t, yaml.Unmarshal([]byte("a: &a "+strings.Repeat("x", 1000)+"\nb: &b [*a, *a, *a]\nc: ["+strings.Repeat("*b, ", n)+"]"), &node))
		return message.CheckYAMLSize(&node)
	}
	for name, c := range map[string]struct{ good, bad error }{
		"shared values": {message.CheckWrittenSize([]any{deep, deep}, 0), message.CheckWrittenSize(doubled, 0)},
		"indentation":   {message.CheckWrittenSize(deep, 1), message.CheckWrittenSize(deep, 4)},
		"aliases":       {aliases(10), aliases(20)},
		"YAML nodes":    {budget.CheckYAML(bytes.Repeat([]byte("[],"), 100)), budget.CheckYAML(bytes.Repeat([]byte("[],"), 1000))},
		"JSON objects": {
			message.CheckParsedSize([]byte(`["\"` + strings.Repeat("{},", 1000) + `"]`)), message.CheckParsedSize([]byte("[" + strings.Repeat("{},", 1000) + "1]")),
		},
	} {
		if c.good != nil || !isLimit(c.bad) {
			t.Errorf("%s: %v within the limit, %v beyond it", name, c.good, c.bad)
		}
	}
}

// The payload is byte for byte what package proto writes, and the limit is exact.
func TestMarshalUpTo(t *testing.T) {
	var batches []ports.Batch
	for _, parts := range []int{1, 0, 1500, 2} {
		var messages service.MessageBatch
		for i := range parts {
			messages = append(messages, service.NewMessage(bytes.Repeat([]byte("x"), i%200)))
			messages[i].MetaSetMut("number", fmt.Sprint(i))
		}
		batches = append(batches, message.NewBatch(messages))
	}
	for _, forms := range []ports.FormatVersion{0, component.FormatNewest} {
		payload, err := message.Codec{}.Marshal(batches, forms)
		must(t, err)
		var parsed mirrorv1.Payload
		must(t, proto.Unmarshal(payload, &parsed))
		again, err := proto.MarshalOptions{Deterministic: true}.Marshal(&parsed)
		must(t, err)
		if !bytes.Equal(payload, again) || cap(payload) > len(payload)+4096 || string(parsed.GetBatches()[2].GetParts()[1499].GetMeta()[0].GetValue()) != "1499" {
			t.Errorf("forms %d: %d bytes in a buffer of %d; package proto writes %d", forms, len(payload), cap(payload), len(again))
		}
		_, err = message.Codec{}.MarshalUpTo(batches, forms, int64(len(payload)), 0)
		must(t, err)
		if _, err := (message.Codec{}).MarshalUpTo(batches, forms, int64(len(payload)-1), 0); !errors.Is(err, ports.ErrPayloadTooLarge) {
			t.Errorf("one byte above the limit: %v", err)
		}
	}
}

func TestValueWithTooManyLevelsIsRefused(t *testing.T) {
	var value any = "x"
	for range 5000 {
		value = []any{map[string]any{"a": value}}
	}
	for _, value := range []any{value, []any{value}} {
		_, unwritable := json.Marshal(value)
		if err := message.CheckValue(value); (err == nil) != (unwritable == nil) {
			t.Errorf("the check returns %v, but writing returns %v", err, unwritable)
		}
	}
}
