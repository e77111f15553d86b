package httpclient

import (
	"context"
	"encoding/hex"
	"errors"
	"hash/fnv"
	"io/fs"
	"log/slog"
	"strconv"
	"sync"

	"github.com/google/uuid"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// processor is the service: the receiver's answer takes the place of the message.
type processor struct {
	*Client
	parallel bool
}

func newProcessor(parsed *service.ParsedConfig, files fs.FS, shared *Shared, log *slog.Logger) (*processor, error) {
	c, err := readConfig(parsed)
	if err != nil {
		return nil, err
	}
	parallel, err := parsed.FieldBool("parallel")
	if err != nil {
		return nil, err
	}
	p := &processor{Client: newClient(c, files, shared, log), parallel: parallel}
	p.wantsBody, p.redirectIsAnswer = true, !c.followRedirects
	return p, nil
}

// ProcessBatch sends each part, or all in one request. A part whose request fails carries the failure.
func (p *processor) ProcessBatch(ctx context.Context, messages service.MessageBatch) ([]service.MessageBatch, error) {
	if p.multipart || len(messages) == 1 {
		return []service.MessageBatch{p.ask(ctx, messages)}, nil
	}
	answers := make([]service.MessageBatch, len(messages))
	var asking sync.WaitGroup
	for i := range messages {
		ask := func() { answers[i] = p.ask(ctx, messages[i:i+1:i+1]) }
		if p.parallel {
			asking.Go(ask)
		} else {
			ask()
		}
	}
	asking.Wait()
	var all service.MessageBatch
	for _, one := range answers {
		all = append(all, one...)
	}
	return []service.MessageBatch{all}, nil
}

func (p *processor) ask(ctx context.Context, messages service.MessageBatch) service.MessageBatch {
	got, err := p.send(ctx, messages, p.delivery(ctx, messages))
	var answers service.MessageBatch
	if err == nil {
		answers, err = p.messages(messages, got)
	}
	if err == nil {
		return answers
	}
	failed := messages.Copy()
	for _, part := range failed {
		if refused, is := errors.AsType[*statusError](err); is {
			part.MetaSetMut(metaStatus, refused.status)
		}
		part.SetError(err)
	}
	return failed
}

// delivery names a request by the message, the step, the number of the part if it is not the first, and what is sent where: a step may
// have several requests, and a message several parts that say the same.
func (p *processor) delivery(ctx context.Context, messages service.MessageBatch) delivery {
	attempt := ports.AttemptOf(ctx)
	if attempt.MessageID == "" {
		return delivery{key: uuid.NewString()}
	}
	sum := fnv.New64a()
	address, _ := messages.TryInterpolatedString(0, p.url)  // what is wrong shows when the request is made
	_, _ = sum.Write([]byte(p.verb + " " + address + "\n")) // never fails
	for _, part := range messages {
		content, _ := part.AsBytes()
		_, _ = sum.Write(content)
	}
	key := attempt.MessageID + "/" + attempt.Step
	if part := attempt.Before + message.IndexOf(messages[0]); part > 0 {
		key += "/" + strconv.Itoa(part+1)
	}
	return delivery{key: key + "/" + hex.EncodeToString(sum.Sum(nil)), repeated: attempt.Repeated}
}

// Close ends the connections.
func (p *processor) Close(context.Context) error {
	p.close()
	return nil
}
