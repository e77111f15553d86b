package record

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

func TestEnvelopeEncoderEqualsEncode(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func() string { return []string{"", "a", `"<ü\`}[random.IntN(3)] }
	var e Envelope
	var encoder EnvelopeEncoder
	changes := []func(){
		func() { encoder = NewEnvelopeEncoder(e.Route, e.Writers) },
		func() { e = Envelope{} },
		func() { e.Route = text() },
		func() { e.Layout = text() },
		func() { e.Writers = []ports.Writer{{Receiver: text(), Key: text()}} },
		func() { e.Occurrence = text() },
		func() { e.Labelled = !e.Labelled },
		func() { e.HasOriginal = !e.HasOriginal },
		func() { e.Edit = text() },
		func() { e.SplitAt = text() },
	}
	for range 5000 {
		changes[random.IntN(len(changes))]()
		if got, want := encoder.Encode(&e), e.Encode(); !bytes.Equal(got, want) {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}
