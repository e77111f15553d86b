package hl7

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7/er7"
)

const (
	tagSize = 3

	tagFile, tagFileEnd   = "FHS", "FTS"
	tagBatch, tagBatchEnd = "BHS", "BTS"

	// controlField is the control id in FHS and BHS, and maxControl bounds it, because every message repeats it in its metadata.
	controlField = 11
	maxControl   = 1 << 10
)

// isBoundary reports whether a segment ends the message before it.
func isBoundary(tag string) bool { return er7.IsHeader(tag) || tag == tagFileEnd || tag == tagBatchEnd }

// envelope checks the headers and trailers of a file. A trailer needs no header, but a header needs its trailer.
type envelope struct {
	file, batch header
	// messages counts those of the current batch, and batches those that have ended in the current file.
	messages, batches int
}

// header is an FHS or a BHS. line is 0 if none is open.
type header struct {
	line      int
	controlID string
	separator byte
}

// accept takes a line with FHS, BHS, BTS or FTS.
func (e *envelope) accept(tag string, raw []byte, line int) (err error) {
	switch tag {
	case tagFile:
		if err := e.checkClosed(); err != nil {
			return err
		}
		*e = envelope{}
		e.file, err = headerOf(raw, line)
	case tagBatch:
		if err := e.endBatch(); err != nil {
			return err
		}
		e.batch, err = headerOf(raw, line)
	case tagBatchEnd:
		err = checkCount(raw, e.messages, "messages")
		e.batch, e.messages, e.batches = header{}, 0, e.batches+1
	case tagFileEnd:
		if err := e.endBatch(); err != nil {
			return err
		}
		err = checkCount(raw, e.batches, "batches")
		*e = envelope{}
	}
	if err != nil {
		return fmt.Errorf("line %d: %w", line, err)
	}
	return nil
}

// endBatch counts the messages outside of BHS and BTS as a batch.
func (e *envelope) endBatch() error {
	if e.batch.line != 0 {
		return incomplete(tagBatch, e.batch.line, tagBatchEnd)
	}
	if e.messages > 0 {
		e.messages, e.batches = 0, e.batches+1
	}
	return nil
}

func (e *envelope) checkClosed() error {
	if err := e.endBatch(); err != nil || e.file.line == 0 {
		return err
	}
	return incomplete(tagFile, e.file.line, tagFileEnd)
}

func incomplete(header string, line int, trailer string) error {
	return fmt.Errorf("the file is incomplete: the %s in line %d has no %s; have it sent again", header, line, trailer)
}

func headerOf(raw []byte, line int) (header, error) {
	m, err := er7.ParseHeader(bytes.TrimRight(raw, blank))
	if err != nil {
		return header{}, err
	}
	id := m.Header.Field(controlField).Text()
	if len(id) > maxControl {
		return header{}, fmt.Errorf("%s-%d has more than %d bytes, which is the limit", m.Header.ID(), controlField, maxControl)
	}
	return header{line: line, controlID: strings.ToValidUTF8(id, "?"), separator: m.Syntax.Field}, nil
}

// checkCount compares field 1 of a trailer, which may be empty.
func checkCount(trailer []byte, actual int, things string) error {
	tag, fields := string(trailer[:tagSize]), strings.TrimRight(string(trailer[tagSize:]), blank)
	if fields == "" {
		return nil
	}
	text, _, _ := strings.Cut(fields[1:], fields[:1])
	if text = strings.TrimSpace(text); text == "" || text == er7.Null {
		return nil
	}
	count, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return fmt.Errorf("%s-1 is not a count; have the sender correct the file", tag)
	}
	if count != uint64(actual) {
		return fmt.Errorf("%s-1 has the count %d, but the number of %s is %d; have the sender correct the file", tag, count, things, actual)
	}
	return nil
}

func (e *envelope) isOpen() bool { return e.file.line != 0 || e.batch.line != 0 }

func (e *envelope) metadata() map[string]string {
	if !e.isOpen() {
		return nil
	}
	return map[string]string{"hl7_file_id": e.file.controlID, "hl7_batch_id": e.batch.controlID}
}
