package ftp

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"

	"github.com/understudy-ha/understudy/bootstrap/components/files/remote"
)

// controlConn ends the session at its first error. It reports no progress: a reply is short, so it must be complete within the timeout.
type controlConn struct {
	net.Conn
	wire *remote.Wire
}

func (c controlConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	return n, c.lost(err)
}

func (c controlConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.wire.Progress(0) // the next command begins
	return n, c.lost(err)
}

func (c controlConn) lost(err error) error {
	if err == nil {
		return nil
	}
	c.wire.Cut(errConnectionLost)
	return errConnectionLost
}

// dataConn is the connection of one transfer. In FTP its end is the end of the file, so an upload that has not been completed must end
// with a reset: the server then reports a failure instead of accepting a short file.
type dataConn struct {
	// Conn is raw, or TLS on top of it.
	net.Conn
	raw  *remote.Conn
	wire *remote.Wire
	// complete is set when all the content of an upload has been read from its source.
	complete bool
	// drained is set when a download has been read to its end.
	drained bool
	// lines counts the line feeds received, and head is the first bytes.
	lines int
	head  []byte
}

func newDataConn(raw *remote.Conn, wire *remote.Wire, config *tls.Config) *dataConn {
	_ = raw.TCP.SetLinger(0) // a reset, also if this process is killed
	c := &dataConn{Conn: raw, raw: raw, wire: wire}
	if config != nil {
		c.Conn = tls.Client(raw, config)
	}
	return c
}

func (c *dataConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.wire.Progress(n)
	c.drained = errors.Is(err, io.EOF)
	c.lines += bytes.Count(p[:n], []byte{'\n'})
	c.head = append(c.head, p[:min(n, len(listTotal)-len(c.head))]...)
	return n, err
}

func (c *dataConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if err != nil {
		c.complete = false
	}
	c.wire.Progress(0)
	return n, err
}

// Close ends a complete transfer in order, and resets any other connection.
func (c *dataConn) Close() error {
	var err error
	secured, encrypted := c.Conn.(*tls.Conn)
	if c.complete && encrypted {
		if err = secured.Handshake(); err == nil { // an empty file has had none yet
			err = secured.CloseWrite()
		}
	}
	if c.complete && err == nil {
		// The server closes when it has everything. A reset before that would discard what is still on its way.
		_ = c.raw.TCP.CloseWrite()
		_, _ = io.CopyN(io.Discard, c.Conn, 1<<20) // its reply and the size decide about success
	}
	if c.drained {
		_ = c.raw.TCP.SetLinger(-1)
		_ = c.Conn.Close() // the server may be waiting for the end of TLS, or may have closed already
		return nil
	}
	return errors.Join(err, c.raw.Close())
}
