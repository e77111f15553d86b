package sockets

import (
	"bytes"
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"
	"gopkg.in/yaml.v3"
)

func TestAddress(t *testing.T) {
	for options, want := range map[string]string{
		"{network: tcp, address: 'a:1'}": "a:1", "url: ws://a/path": "a:80", "url: wss://[::1]": "[::1]:443", "url: wss://a:2": "a:2",
		"{url: 'wss://a', proxy_url: 'http://b:3'}": "b:3", "url: ':'": "", "url: []": "",
	} {
		var node yaml.Node
		if err := yaml.Unmarshal([]byte(options), &node); err != nil || Address(&node) != want {
			t.Errorf("%s: got %q and %v, want %q", options, Address(&node), err, want)
		}
	}
}

func TestServerIsProbedOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		Probe(ctx, []string{"a:1"})
		during, other := websocketDialer("a:1").ProbeEvery, websocketDialer("a:2").ProbeEvery
		cancel()
		synctest.Wait()
		if after := websocketDialer("a:1").ProbeEvery; during != probeEvery || other != 0 || after != 0 {
			t.Errorf("the server is probed every %s, and afterwards every %s; another one every %s", during, after, other)
		}
	})
}

// withoutDeadline hides the timeout of resolv.conf.
type withoutDeadline struct{ net.Conn }

func (withoutDeadline) SetDeadline(time.Time) error { return nil }

// answerAt resolves one query to 127.0.0.1. Messages begin with two bytes of length.
func answerAt(conn net.Conn, at time.Time) {
	defer conn.Close()
	const header, typeA = 12, 1
	query := make([]byte, 512)
	if _, err := conn.Read(query); err != nil {
		return
	}
	query = query[2:]
	nameEnd := header + bytes.IndexByte(query[header:], 0)
	answer := query[:nameEnd+5]                                  // up to the type and class of the question
	copy(answer[2:], "\x85\x80\x00\x01\x00\x00\x00\x00\x00\x00") // a response without records
	if query[nameEnd+2] == typeA {
		answer[7] = 1 // one record
		answer = append(answer, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
	}
	time.Sleep(time.Until(at))
	_, _ = conn.Write(append([]byte{0, byte(len(answer))}, answer...))
}

func TestNameMayResolveSlowly(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a name server")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	usual, at := net.DefaultResolver, time.Now().Add(6500*time.Millisecond)
	defer func() { net.DefaultResolver = usual }()
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, nameServer := net.Pipe()
		go answerAt(nameServer, at)
		return withoutDeadline{client}, nil
	}}
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	address, results := "server.test.:"+port, make(chan error)
	report := func(conn net.Conn, err error) {
		if err == nil {
			err = conn.Close()
		}
		results <- err
	}
	go func() { report(server{network: "tcp", address: address}.dial(t.Context())) }()
	go func() { report(websocket.DefaultDialer.NetDialContext(t.Context(), "tcp", address)) }()
	for range 2 {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}
