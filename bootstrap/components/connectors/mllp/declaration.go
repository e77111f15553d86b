package mllp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mllp/ack"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mllp/frame"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/need"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The metadata of a received message.
const (
	metaApplication = "mllp_sending_application"
	metaFacility    = "mllp_sending_facility"
	metaType        = "mllp_type"
	metaEvent       = "mllp_event"
	metaControlID   = "mllp_control_id"
	metaRemoteIP    = "mllp_remote_ip"
)

func declareConsumer(options *component.Config, _ component.Env) component.Declaration {
	return component.Declaration{
		Claim: need.PortClaim(options.String("address")), AvoidsDatabases: true,
		// Viewers see the origin, so it lacks the control id, which a sender may have made of a patient's number.
		Origin: component.OriginOf([]component.OriginField{
			{Metadata: metaType}, {Label: "^", Metadata: metaEvent}, {Label: " of ", Metadata: metaApplication}, {Label: " from ", Metadata: metaRemoteIP},
		}),
		ReadSample: func(_ context.Context, file string, most int) ([]*component.Delivery, string, error) {
			return readSample(file, options.Size("max-size"), most)
		},
	}
}

// declareProducer declares no Receiver, because different ports can lead to one system.
func declareProducer(*component.Config, component.Env) component.Declaration {
	return component.Declaration{Notes: []string{
		"a takeover or a lost acknowledgement can repeat a message, and MLLP has no mark for that; its receiver must recognise a repeat by MSH-10, or tolerate it",
	}}
}

// newPart returns the part for a received message.
func newPart(content []byte, header ack.Header, remoteIP string) *component.Message {
	application, facility := header.Sender()
	code, event := header.Type()
	part := component.NewMessage(content)
	for name, value := range map[string]string{
		metaApplication: application, metaFacility: facility, metaType: code, metaEvent: event, metaControlID: header.ControlID(), metaRemoteIP: remoteIP,
	} {
		part.Metadata[name] = redact.Shorten(strings.ToValidUTF8(value, "\uFFFD"), redact.MaxName)
	}
	return part
}

// readSample returns the first messages of a file, as if a sender had sent them.
func readSample(file string, maxSize int64, most int) (deliveries []*component.Delivery, note string, err error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, "", err
	}
	messages, err := splitSample(raw)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", file, err)
	}
	for i, content := range messages[:min(most, len(messages))] {
		header, err := ack.ReadHeader(content)
		if int64(len(content)) > maxSize {
			err = errors.New("it is larger than max-size")
		}
		if err != nil {
			return nil, "", fmt.Errorf("a node would refuse message %d of %s: %w", i+1, file, err)
		}
		deliveries = append(deliveries, &component.Delivery{Parts: []*component.Message{newPart(content, header, "127.0.0.1")}})
	}
	return deliveries, "each frame of the file is one message; without frames, each MSH begins one", nil
}

var laterHeader = regexp.MustCompile(`[\r\n]MSH[[:punct:]]`)

func splitSample(raw []byte) (messages [][]byte, err error) {
	if !bytes.HasPrefix(raw, []byte("\v")) {
		from := 0
		for _, found := range laterHeader.FindAllIndex(raw, -1) {
			if next := found[0] + 1; len(bytes.TrimSpace(raw[from:next])) > 0 {
				messages, from = append(messages, raw[from:next]), next
			}
		}
		return append(messages, raw[from:]), nil
	}
	frames := frame.NewReader(bytes.NewReader(raw), len(raw))
	for _, end := frames.Begin(); end == nil; _, end = frames.Begin() {
		content, err := frames.Content()
		if err != nil {
			return nil, fmt.Errorf("frame %d: %w", len(messages)+1, err)
		}
		messages = append(messages, content)
	}
	return messages, nil
}
