package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files/records"
	"github.com/understudy-ha/understudy/plugins/component"
)

// batchBytes is the size at which a message takes no more records.
const batchBytes = 1 << 20

// The buffer of a file is filled with at most bufferRecords records, and ends with the one that brings it to bufferBytes.
const bufferRecords, bufferBytes = 128, 64 << 10

// progress says which records of a file are done. Records count from 0.
type progress struct {
	// Next is the first record that is not done, and Position is where it begins.
	Next     int64            `json:"next"`
	Position records.Position `json:"position"`
	// Sum is the checksum of the records before Next.
	Sum uint64 `json:"sum,omitempty"`
	// Done has the later records that are done, as sorted ranges [from, to) that do not touch.
	Done [][2]int64 `json:"done,omitempty"`
	// Day is when it was last changed.
	Day uint16 `json:"day"`
}

// recordFile is a file whose records are being delivered.
type recordFile struct {
	lineage lineage
	source  *component.Delivery
	part    *component.Message

	// Only Receive uses these. next is the number of the record at position. reader is nil, or is there but for buffer.
	position    records.Position
	next        int64
	sum         uint64
	reader      records.Reader
	closeSource context.CancelFunc
	// buffer has the records that reader has returned and no message has taken. Only the last can be omitted or invalid. bufferErr is the
	// error that follows them, or nil.
	buffer    []records.Record
	bufferErr error
	// skip has the records that an earlier master has finished.
	skip [][2]int64
	// first is reading.First. growing makes a fault of a line without a line break.
	first   uint64
	growing bool

	// The rest is guarded by Records.mu. pending are the messages from the first one that is not done.
	// The Version of reading is "" until the first read.
	reading   reading
	progress  progress
	pending   []*recordMessage
	unsettled int
	// ended is set when no more messages will come, and outcome is then the failure for the source, or nil.
	ended   bool
	outcome error
}

// recordMessage is a message with consecutive records of a file.
type recordMessage struct {
	file *recordFile
	// from and to are the range of the records, and after is the position behind them, and sum the checksum up to there.
	from, to int64
	after    records.Position
	sum      uint64
	// covers is where the previous message ends. The records from there to from are done or omitted.
	covers int64
	// beforeLast is sum without the last record.
	beforeLast uint64
	records    []records.Record
	size       int
	// fault is that of its only record. last is set if the file cannot be read beyond that.
	fault error
	last  bool

	done     bool
	failures int
	until    time.Time
}

func (m *recordMessage) id() string {
	switch {
	case m.last:
		return m.file.reading.Version + "-unreadable"
	case m.to-m.from > 1:
		return fmt.Sprintf("%s-%09d-%09d", m.file.reading.ID, m.from+1, m.to)
	}
	return recordID(m.file.reading.ID, m.from)
}

// recordID returns the id of a message with one record.
func recordID(file string, record int64) string { return fmt.Sprintf("%s-%09d", file, record+1) }

func (m *recordMessage) parts() []*component.Message {
	parts := make([]*component.Message, 0, len(m.records))
	for i, record := range m.records {
		if record.Omitted {
			continue
		}
		metadata := recordMetadata(m.file.part, m.from+int64(i)+1, &record)
		parts = append(parts, &component.Message{Content: record.Content, Metadata: metadata, Answer: record.LeftOut})
	}
	return parts
}

// recordMetadata returns that of a record, whose number counts from 1.
func recordMetadata(file *component.Message, number int64, record *records.Record) map[string]any {
	metadata := make(map[string]any, len(file.Metadata)+2+len(record.Metadata))
	maps.Copy(metadata, file.Metadata)
	metadata["fs_record"], metadata["fs_line"] = number, int64(record.Line)
	for key, value := range record.Metadata {
		metadata[key] = value
	}
	return metadata
}

func (f *recordFile) closeReader() {
	if f.reader != nil {
		f.closeSource()
		f.reader.Close()
		f.reader, f.buffer, f.bufferErr = nil, nil, nil
	}
}

// read returns the next message, or nil at the end of the file. The reader lives until life ends, unless call ends during this call. After
// an error, the next call continues behind the last message.
//
// Where a message ends depends only on the file and on where it begins, so every master makes the same messages.
func (f *recordFile) read(life, call context.Context, handling *Handling, log *slog.Logger) (*recordMessage, error) {
	if f.reader == nil {
		var ctx context.Context
		ctx, f.closeSource = context.WithCancel(life)
		open := func(offset int64) (io.ReadCloser, error) { return f.part.Stream.Open(ctx, offset) }
		f.reader = handling.Records.Open(open, f.part.Stream.Size, f.position, log.With("file", f.part.Meta("fs_path")))
	}
	if f.isBuffered(handling.Batch) {
		return f.cut(handling.Batch)
	}
	stop := context.AfterFunc(call, f.closeSource)
	m, err := f.cut(handling.Batch)
	if !stop() || err != nil {
		f.closeReader()
	}
	return m, err
}

// fillBuffer reads records into an empty buffer. It closes the reader if call ends meanwhile.
func (f *recordFile) fillBuffer(call context.Context) {
	if f.reader == nil || len(f.buffer) > 0 || f.bufferErr != nil {
		return
	}
	stop := context.AfterFunc(call, f.closeSource)
	f.buffer = make([]records.Record, 0, bufferRecords)
	for bytes := 0; len(f.buffer) < bufferRecords && bytes < bufferBytes; {
		record, err := f.readRecord()
		if err != nil {
			f.bufferErr = err
			break
		}
		f.buffer, bytes = append(f.buffer, record), bytes+len(record.Content)
		if record.Omitted || record.Fault != nil {
			break
		}
	}
	if !stop() {
		f.closeReader()
	}
}

// isBuffered reports whether the next message is a valid one that needs only the buffer.
func (f *recordFile) isBuffered(batch int) bool {
	return len(f.buffer) > batch && !slices.ContainsFunc(f.skip, func(done [2]int64) bool { return done[1] > f.next })
}

// cut takes the next message. It passes over the messages that would have no part.
func (f *recordFile) cut(batch int) (*recordMessage, error) {
	m, err := f.cutFrom(f.next, f.sum, batch)
	for m != nil && !slices.ContainsFunc(m.records, func(r records.Record) bool { return !r.Omitted }) {
		m, err = f.cutFrom(m.to, m.sum, batch)
	}
	if m != nil {
		f.position, f.next, f.sum = m.after, m.to, m.sum
	}
	return m, err
}

func (f *recordFile) cutFrom(next int64, sum uint64, batch int) (*recordMessage, error) {
	m := &recordMessage{file: f, covers: f.next, from: next, to: next, sum: sum}
	for len(m.records) < batch && m.size < batchBytes && m.fault == nil {
		record, err := f.nextRecord()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if m.to == 0 {
			f.first = addRecord(0, record.Content)
		}
		skipped := !record.Last && slices.ContainsFunc(f.skip, func(done [2]int64) bool { return done[0] <= m.to && m.to < done[1] })
		if len(m.records) > 0 && (skipped || record.Fault != nil) {
			f.buffer = slices.Insert(f.buffer, 0, record)
			break
		}
		m.beforeLast = m.sum
		if m.to, m.after, m.sum = m.to+1, record.After, addRecord(m.sum, record.Content); skipped {
			m.from = m.to
			continue
		}
		m.records, m.size = append(m.records, record), m.size+len(record.Content)
		if m.last = record.Last; m.last {
			m.fault = fmt.Errorf("%s cannot be read from record %d on: %w", f.part.Meta("fs_path"), m.to, record.Fault)
		} else if record.Fault != nil {
			m.fault = fmt.Errorf("%s, record %d: %w", f.part.Meta("fs_path"), m.to, record.Fault)
		}
	}
	if len(m.records) == 0 {
		return nil, nil // the end of the file
	}
	return m, nil
}

func (f *recordFile) nextRecord() (records.Record, error) {
	if len(f.buffer) > 0 {
		record := f.buffer[0]
		f.buffer[0], f.buffer = records.Record{}, f.buffer[1:]
		return record, nil
	}
	if err := f.bufferErr; err != nil {
		f.bufferErr = nil
		return records.Record{}, err
	}
	return f.readRecord()
}

func (f *recordFile) readRecord() (records.Record, error) {
	record, err := f.reader.Next()
	if f.growing && record.Unterminated {
		record.Fault, record.Omitted = errUnfinishedLine, false
	}
	return record, err
}

// acknowledge notes that a message is done, and returns a copy of the progress.
func (f *recordFile) acknowledge(m *recordMessage) progress {
	p := &f.progress
	m.records = nil
	if m.last { // it stays ahead, so that the next master sets the file aside too
		return *p
	}
	m.done = true
	p.Done, f.reading.Done = addRange(p.Done, m.covers, m.to), addRange(f.reading.Done, m.covers, m.to)
	for len(f.pending) > 0 && f.pending[0].done {
		p.Next, p.Position, p.Sum = f.pending[0].to, f.pending[0].after, f.pending[0].sum
		f.pending[0], f.pending = nil, f.pending[1:]
	}
	p.Done = slices.DeleteFunc(p.Done, func(done [2]int64) bool { return done[1] <= p.Next })
	return *p
}

// addRange returns a new list with one more range.
func addRange(ranges [][2]int64, from, to int64) [][2]int64 {
	var before, after [][2]int64
	for _, other := range ranges {
		switch {
		case other[1] < from:
			before = append(before, other)
		case other[0] > to:
			after = append(after, other)
		default:
			from, to = min(from, other[0]), max(to, other[1])
		}
	}
	return slices.Concat(before, [][2]int64{{from, to}}, after)
}
