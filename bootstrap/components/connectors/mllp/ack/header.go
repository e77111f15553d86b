package ack

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7/er7"
)

// The fields of MSH.
const (
	fieldSendingApplication   = 3
	fieldSendingFacility      = 4
	fieldReceivingApplication = 5
	fieldReceivingFacility    = 6
	fieldTime                 = 7
	fieldType                 = 9
	fieldControlID            = 10
	fieldProcessingID         = 11
	fieldVersion              = 12
	fieldCommit               = 15
	fieldApplication          = 16
	fieldCharset              = 18
)

// Header is the MSH of a message. It is a copy, and does not keep the rest of the message in memory.
type Header struct{ parsed *er7.Message }

// ReadHeader returns the header of a message. The error does not quote the message.
func ReadHeader(message []byte) (Header, error) {
	whole, err := er7.Parse(message)
	if err != nil {
		return Header{}, err
	}
	own, err := er7.Parse(bytes.Clone(message[:whole.Header.End()]))
	return Header{own}, err
}

// Unreadable returns the header that stands in for that of a frame without one. It requests original mode.
func Unreadable() Header {
	h, _ := ReadHeader([]byte(`MSH|^~\&|||||||||P|2.5`)) // it is valid
	return h
}

func (h Header) field(n int) er7.Value { return h.parsed.Header.Field(n) }
func (h Header) raw(n int) string      { return string(h.field(n).Raw) }

// ControlID returns MSH-10.
func (h Header) ControlID() string { return h.field(fieldControlID).Text() }

// Sender returns MSH-3 and MSH-4.
func (h Header) Sender() (application, facility string) {
	return h.field(fieldSendingApplication).Text(), h.field(fieldSendingFacility).Text()
}

// Type returns MSH-9.1 and MSH-9.2, such as ADT and A01.
func (h Header) Type() (code, event string) {
	return h.field(fieldType).Component(1).Text(), h.field(fieldType).Component(2).Text()
}

// Request returns which acknowledgements the message requests.
func (h Header) Request() Request {
	condition := func(n int) Condition { return Condition(strings.ToUpper(strings.TrimSpace(h.raw(n)))) }
	code, _ := h.Type()
	return RequestOf(condition(fieldCommit), condition(fieldApplication), code == "ACK")
}

// Identify returns the id of the message that has this header. It is a digest of MSH-3, MSH-4, MSH-10 and all other content, so that it
// reveals nothing even if control ids are made of patient numbers. MSH-7 is left out, because senders set it for each attempt. Without a
// control id, MSH-7 may be all that distinguishes two messages, and counts too.
//
// Nodes of different versions compare ids, so the calculation must never change.
func (h Header) Identify(message []byte) string {
	sum := sha256.New()
	if sent, id := h.field(fieldTime), strings.TrimSpace(h.ControlID()); id != "" && id != er7.Null {
		_, _ = sum.Write(message[:sent.Offset]) // a hash never fails
		message = message[sent.End():]
	}
	_, _ = sum.Write(message)
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// Reason is what a negative acknowledgement says. Text has only letters, digits and spaces, so it needs no escapes.
type Reason struct {
	Code ErrorCode
	Text string
}

// Answer returns an acknowledgement for the message, with its delimiters, version and character set. controlID is that of the
// acknowledgement itself.
func (h Header) Answer(code Code, reason Reason, controlID string, now time.Time) []byte {
	syntax, version := h.parsed.Syntax, h.minorVersion()
	components := func(values ...string) string { return strings.Join(values, string(syntax.Component)) }
	segment := func(fields ...string) string {
		return strings.TrimRight(strings.Join(fields, string(syntax.Field)), string(syntax.Field)) + "\r"
	}
	kind := "ACK"
	if event := string(h.field(fieldType).Component(2).Raw); event != "" && version >= 4 {
		kind = components("ACK", event, "ACK")
	} else if event != "" {
		kind = components("ACK", event)
	}
	var never string
	if h.Request().Enhanced {
		never = string(Never)
	}
	text := segment("MSH", syntax.EncodingCharacters(), h.raw(fieldReceivingApplication), h.raw(fieldReceivingFacility),
		h.raw(fieldSendingApplication), h.raw(fieldSendingFacility), now.Format("20060102150405-0700"), "", kind, controlID,
		h.raw(fieldProcessingID), h.raw(fieldVersion), "", "", never, never, "", h.raw(fieldCharset))
	if !code.IsNegative() {
		return []byte(text + strings.Join([]string{"MSA", string(code), h.raw(fieldControlID)}, string(syntax.Field)) + "\r")
	}
	text += segment("MSA", string(code), h.raw(fieldControlID), reason.Text)
	coded := []string{strconv.Itoa(int(reason.Code)), reason.Text, "HL70357"}
	switch {
	case version >= 5:
		text += segment("ERR", "", "", components(coded...), "E")
	case syntax.Subcomponent != 0:
		text += segment("ERR", components("", "", "", strings.Join(coded, string(syntax.Subcomponent))))
	}
	return []byte(text)
}

// minorVersion returns 5 for the versions 2.5 and 2.5.1, and for an unknown one.
func (h Header) minorVersion() (minor int) {
	if _, err := fmt.Sscanf(h.field(fieldVersion).Component(1).Text(), "2.%d", &minor); err != nil {
		return 5
	}
	return minor
}
