package amqp

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/Azure/go-amqp"
)

// A send that is cancelled while the library writes it must return, even if the connection ends first. The scheduler seldom chooses that
// order, hence the repeats. A send that never returns makes synctest report a deadlock.
func TestCancelledTransferReturns(t *testing.T) {
	for range 500 {
		synctest.Test(t, func(t *testing.T) {
			conn, sender := attachToScriptedBroker(t)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			order := outgoing{part: keyed("1", "order"), message: amqp.NewMessage([]byte("order"))}
			_, err := conn.transfer(cancelledAtWrite{ctx, cancel}, sender, make(chan struct{}, 1), order)
			if err == nil || conn.alive.Err() == nil {
				t.Errorf("transfer returned %v, and the connection has the error %v; want both to fail", err, conn.alive.Err())
			}
		})
	}
}

// cancelledAtWrite is cancelled by the first call of Err, which the library makes just before it writes a frame.
type cancelledAtWrite struct {
	context.Context
	cancel context.CancelFunc
}

func (c cancelledAtWrite) Err() error {
	if c.Context.Err() == nil {
		c.cancel()
		synctest.Wait()
	}
	return c.Context.Err()
}

// The socket lengthens each transfer, so a frame that the broker has filled is larger than the announced size when the library reads it.
func TestAFullFrameIsReceived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const no, source, tag = "\x42", "\x00\x53\x28\x45", "\xa0\x01t"
		attach := frame(0x12, name, zero, no, null, null, source, null, null, null, zero)
		transfer := frame(performativeTransfer, zero, zero, tag, zero, yes)
		payload := bytes.Repeat([]byte("x"), maxFrameSize-len(transfer))
		binary.BigEndian.PutUint32(transfer, maxFrameSize)

		conn, opened := connectToScriptedBroker(t, attach, slices.Concat(transfer, payload))
		if announced := "\x70\x00\x01\x00\x00"; !bytes.Contains(<-opened, []byte(announced)) {
			t.Error("the broker is not asked for frames of 64 KiB")
		}
		receiver, err := conn.session.NewReceiver(t.Context(), "orders", &amqp.ReceiverOptions{Name: "l"})
		if err != nil {
			t.Fatal(err)
		}
		if received, err := receiver.Receive(t.Context(), nil); err != nil || !bytes.Equal(rawMessage(received), payload) {
			t.Errorf("the payload is not received whole: %v", err)
		}
	})
}

// Encoded fields of performatives.
const (
	null = "\x40"
	yes  = "\x41"
	zero = "\x43"
	ten  = "\x52\x0a"
	name = "\xa1\x01l"
)

// attachToScriptedBroker returns a sender that has credit. The broker confirms no message.
func attachToScriptedBroker(t *testing.T) (*connection, *amqp.Sender) {
	t.Helper()
	const target = "\x00\x53\x29\x45"
	attach, flow := frame(0x12, name, zero, yes, null, null, null, target), frame(0x13, zero, ten, zero, ten, zero, zero, ten)
	conn, _ := connectToScriptedBroker(t, slices.Concat(attach, flow))
	sender, err := conn.session.NewSender(t.Context(), "orders", &amqp.SenderOptions{Name: "l"})
	if err != nil {
		t.Fatal(err)
	}
	return conn, sender
}

// connectToScriptedBroker returns a connection with a session, and the frame that has opened it. Each later frame gets one of the answers.
func connectToScriptedBroker(t *testing.T, answers ...[]byte) (*connection, <-chan []byte) {
	t.Helper()
	header, open, begin := []byte("AMQP\x00\x01\x00\x00"), frame(performativeOpen, name), frame(0x11, "\x60\x00\x00", zero, ten, ten)
	opened := make(chan []byte, 1)

	client, server := net.Pipe()
	go func() {
		requests := newSocket(server)
		for _, answer := range append([][]byte{header, open, begin}, answers...) {
			if requests.readFrame() != nil {
				return
			}
			if descriptorOf(frameBody(requests.frame)) == performativeOpen {
				opened <- slices.Clone(requests.frame)
			}
			_, _ = server.Write(answer)
		}
		_, _ = io.Copy(io.Discard, server)
	}()
	conn := &connection{socket: newSocket(client)}
	conn.alive, conn.end = context.WithCancelCause(t.Context())
	context.AfterFunc(conn.alive, func() { _ = client.Close() })
	if err := conn.open(t.Context(), nil, "test", idleTimeout); err != nil {
		t.Fatal(err)
	}
	return conn, opened
}

// frame encodes a performative whose fields are encoded already.
func frame(descriptor byte, fields ...string) []byte {
	var list []byte
	for _, field := range fields {
		list = append(list, field...)
	}
	body := append([]byte{codeDescribed, codeSmallUlong, descriptor, 0xc0, byte(len(list) + 1), byte(len(fields))}, list...)
	return slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(frameHeaderSize+len(body))), []byte{2, 0, 0, 0}, body)
}
