package componentrpc

import (
	"context"
	"fmt"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/plugins/component"
)

// memberHost is a node with three members that all call produce.
type memberHost struct {
	component.Standalone
	produce func(ctx context.Context, parts []*component.Message) error
}

func (h memberHost) Members() []component.Member { return []component.Member{h, h, h} }
func (memberHost) Type() string                  { return "fs" }
func (memberHost) RemovesDuplicates() bool       { return true }

func (h memberHost) Produce(ctx context.Context, parts []*component.Message) error {
	return h.produce(ctx, parts)
}

// toSecondMember returns a producer that records a receipt, and calls its second member.
func toSecondMember() component.Definition {
	return (&fake{produce: func(ctx context.Context, parts []*component.Message) error {
		member := component.HostFrom(ctx).Members()[1]
		parts[0].Key += fmt.Sprint("+", member.Type(), member.RemovesDuplicates())
		parts[0].Receipt.Exposed++
		return member.Produce(ctx, parts)
	}}).define(component.KindProducer)
}

func TestReceiptSurvivesAFailureOfAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type callKey struct{}
		r := newRig[component.Producer](t.Context(), t, toSecondMember(), component.Env{})
		ctx := component.WithHost(context.WithValue(t.Context(), callKey{}, "value"), memberHost{
			produce: func(ctx context.Context, parts []*component.Message) error {
				return component.Content(fmt.Errorf("%s %v", parts[0].Key, ctx.Value(callKey{})))
			},
		})
		receipt := &component.Receipt{Accepted: 1, Exposed: 1}
		err := r.instance.Produce(ctx, []*component.Message{{Key: "7", Receipt: receipt}})
		if !component.IsContent(err) || err.Error() != "7+fstrue value" || *receipt != (component.Receipt{Accepted: 1, Exposed: 2}) {
			t.Errorf("got %v and the receipt %+v", err, *receipt)
		}
	})
}

func TestCrashWhileAMemberWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, written := newRig[component.Producer](t.Context(), t, toSecondMember(), component.Env{}), make(chan struct{})
		ctx := component.WithHost(t.Context(), memberHost{produce: func(ctx context.Context, _ []*component.Message) error {
			<-ctx.Done()
			<-written
			return nil
		}})
		receipt := &component.Receipt{Accepted: 1}
		result := inBackground(func() error { return r.instance.Produce(ctx, []*component.Message{{Receipt: receipt}}) })
		synctest.Wait()
		r.process.Kill("crash")
		if synctest.Wait(); len(result) > 0 {
			t.Error("Produce has returned while its member still writes")
		}
		close(written)
		if err := <-result; err == nil || *receipt != (component.Receipt{Accepted: 1, Exposed: 3}) {
			t.Errorf("got %v and the receipt %+v, want a failure and all members exposed", err, *receipt)
		}
	})
}

func TestConsumerGetsResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := make(chan component.Response, 1)
		f := &fake{receive: func(context.Context) (*component.Delivery, error) {
			return &component.Delivery{Parts: one("request"), Respond: func(_ context.Context, response component.Response) { got <- response }}, nil
		}}
		delivery, err := newRig[component.Consumer](t.Context(), t, f.define(component.KindConsumer), component.Env{}).instance.Receive(t.Context())
		must(t, err)
		want := component.Response{Status: 201, Headers: map[string]string{"X-Name": "\xff", "Date": ""}, Content: []byte("made")}
		delivery.Respond(t.Context(), want)
		if response := <-got; !reflect.DeepEqual(response, want) || delivery.Reply != nil {
			t.Errorf("got %+v, want %+v", response, want)
		}
	})
}
