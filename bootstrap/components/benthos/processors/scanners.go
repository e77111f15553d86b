package processors

import (
	"archive/tar"
	"context"
	"errors"
	"io"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/compression"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// registerScanners replaces the scanners of Benthos that can make a message of any size. A stream may be of any length: the limit is for
// each message in it.
func registerScanners(environment *service.Environment) error {
	decompress := service.NewConfigSpec().Fields(
		service.NewStringField("algorithm"), service.NewScannerField("into").Default(map[string]any{"to_the_end": map[string]any{}}))
	withoutOptions := func(name string, next func(io.Reader) nextMessage) error {
		return environment.RegisterBatchScannerCreator(name, service.NewConfigSpec().Field(service.NewObjectField("").Default(map[string]any{})),
			func(*service.ParsedConfig, *service.Resources) (service.BatchScannerCreator, error) {
				return scannerCreator(func(from io.ReadCloser, ack service.AckFunc, _ *service.ScannerSourceDetails) (service.BatchScanner, error) {
					return &limitedScanner{BatchScanner: service.AutoAggregateBatchScannerAcks(simpleScanner{next(from), from}, ack)}, nil
				}), nil
			})
	}
	return errors.Join(environment.RegisterBatchScannerCreator("decompress", decompress, newDecompressScanner),
		withoutOptions("to_the_end", wholeStream), withoutOptions("tar", tarEntries))
}

// scannerCreator is a service.BatchScannerCreator without state.
type scannerCreator func(io.ReadCloser, service.AckFunc, *service.ScannerSourceDetails) (service.BatchScanner, error)

// Create implements service.BatchScannerCreator.
func (create scannerCreator) Create(from io.ReadCloser, ack service.AckFunc, details *service.ScannerSourceDetails) (service.BatchScanner, error) {
	return create(from, ack, details)
}

// Close implements service.BatchScannerCreator.
func (scannerCreator) Close(context.Context) error { return nil }

func newDecompressScanner(parsed *service.ParsedConfig, _ *service.Resources) (service.BatchScannerCreator, error) {
	name, err := parsed.FieldString("algorithm")
	if err != nil {
		return nil, err
	}
	algorithm, err := compression.Find(name)
	if err != nil {
		return nil, err
	}
	into, err := parsed.FieldScanner("into")
	return scannerCreator(func(from io.ReadCloser, ack service.AckFunc, details *service.ScannerSourceDetails) (service.BatchScanner, error) {
		plain, err := algorithm.Reader(from)
		if err != nil {
			return nil, err
		}
		return LimitedScanner(struct {
			io.Reader
			io.Closer
		}{plain, from}, into, ack, details)
	}), err
}

// LimitedScanner returns a scanner that may read no more for one message than the limit for results allows.
func LimitedScanner(
	from io.ReadCloser, creator *service.OwnedScannerCreator, ack service.AckFunc, details *service.ScannerSourceDetails,
) (service.BatchScanner, error) {
	meter := &meter{from: from, Closer: from}
	inner, err := creator.Create(meter, ack, details)
	if err != nil {
		return nil, err
	}
	return &limitedScanner{BatchScanner: inner, meter: meter}, nil
}

// meter fails when more has been read for one message than the limit for results allows.
type meter struct {
	io.Closer
	from io.Reader
	// read counts from the end of the last message. exceeded is the error once that was too much.
	read     int64
	exceeded error
}

// readAhead is more than the buffer of any scanner holds of the next message.
const readAhead = 64 << 10

func (m *meter) Read(p []byte) (int, error) {
	if m.exceeded == nil {
		m.exceeded = budget.CheckSize(m.read - readAhead)
	}
	if m.exceeded != nil {
		return 0, m.exceeded
	}
	n, err := m.from.Read(p[:min(len(p), readAhead)])
	m.read += int64(n)
	return n, err
}

// limitedScanner turns an exceeded limit into an empty, failed message: an input would only log the error, and continue with its next file.
// The call after that returns the error, so the stream ends and is not acknowledged.
type limitedScanner struct {
	service.BatchScanner
	// meter is nil if the scanner checks the limit itself.
	meter    *meter
	exceeded error
}

// NextBatch implements service.BatchScanner.
func (s *limitedScanner) NextBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	if s.exceeded != nil {
		return nil, nil, errors.New(s.exceeded.Error()) // not a LimitError, which a scanner around this one would report again
	}
	batch, ack, err := s.BatchScanner.NextBatch(ctx)
	if s.meter != nil {
		s.meter.read = 0
		if s.meter.exceeded != nil && err == nil && (len(batch) != 1 || !message.IsUnreadable(batch[0])) {
			err = s.meter.exceeded // a scanner of lines returns what it has read before an error as the last line
			_ = ack(ctx, err)
		}
	}
	if !errors.As(err, new(*budget.LimitError)) {
		return batch, ack, err
	}
	s.exceeded = err
	failed := service.NewMessage([]byte{})
	message.MarkUnreadable(failed, err)
	return service.MessageBatch{failed}, func(context.Context, error) error { return nil }, nil
}

// nextMessage returns the next message of a stream, and io.EOF after the last one.
type nextMessage func() (*service.Message, error)

// simpleScanner is a service.SimpleBatchScanner with one message in each batch.
type simpleScanner struct {
	next   nextMessage
	source io.Closer
}

// NextBatch implements service.SimpleBatchScanner.
func (s simpleScanner) NextBatch(context.Context) (service.MessageBatch, error) {
	m, err := s.next()
	if err != nil {
		return nil, err
	}
	return service.MessageBatch{m}, nil
}

// Close implements service.SimpleBatchScanner.
func (s simpleScanner) Close(context.Context) error { return s.source.Close() }

func wholeStream(from io.Reader) nextMessage {
	done := false
	return func() (*service.Message, error) {
		if done {
			return nil, io.EOF
		}
		m, err := readMessage(from)
		done = err == nil
		return m, err
	}
}

func tarEntries(from io.Reader) nextMessage {
	archive := tar.NewReader(from)
	return func() (*service.Message, error) {
		header, err := archive.Next()
		if err != nil {
			return nil, err
		}
		if err := budget.CheckSize(header.Size); err != nil {
			return nil, err
		}
		m, err := readMessage(archive)
		if err == nil {
			m.MetaSetMut("tar_name", header.Name)
		}
		return m, err
	}
}

// readMessage reads all that is left of a stream, up to the limit for results.
func readMessage(from io.Reader) (*service.Message, error) {
	content, err := io.ReadAll(io.LimitReader(from, budget.CurrentLimits().Size+1))
	if err == nil {
		err = budget.CheckSize(int64(len(content)))
	}
	if err != nil {
		return nil, err
	}
	return service.NewMessage(content), nil
}
