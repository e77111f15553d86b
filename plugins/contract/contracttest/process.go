package contracttest

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/go-plugin"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// runProcess checks what a host expects of the process, whatever it serves. It does not need go-plugin, so that the author
// of a plugin in another language sees which line of the handshake is wrong.
func runProcess(t *testing.T, path string) {
	t.Run("handshake", func(t *testing.T) {
		p := begin(t, path)
		parts := strings.Split(p.hello, "|")
		if len(parts) < 6 {
			t.Fatalf("the handshake is %q, want 1|PROTOCOL|unix or tcp|ADDRESS|grpc|CERTIFICATE", p.hello)
		}
		if parts[0] != "1" {
			t.Errorf("the first field is %q: go-plugin's own version is 1", parts[0])
		}
		if parts[1] != strconv.Itoa(contract.ProtocolVersion) {
			t.Errorf("the second field is %q: the host speaks protocol version %d (PLUGIN_PROTOCOL_VERSIONS)", parts[1], contract.ProtocolVersion)
		}
		if parts[4] != "grpc" {
			t.Errorf("the fifth field is %q, want grpc", parts[4])
		}
		if strings.TrimSpace(parts[5]) == "" {
			t.Error("there is no certificate in the sixth field, though the host has sent its own (PLUGIN_CLIENT_CERT)")
		}
		conn, err := net.Dial(parts[2], parts[3])
		if err != nil {
			t.Fatalf("it does not listen where the handshake says: %v", err)
		}
		_ = conn.Close()
		if parts[2] == "unix" && !strings.HasPrefix(parts[3], p.sockets) {
			t.Errorf("the socket is %s, want it in PLUGIN_UNIX_SOCKET_DIR=%s", parts[3], p.sockets)
		}
	})

	t.Run("a stranger is refused", func(t *testing.T) { refusesStrangers(t, path) })

	t.Run("it ends when the host is gone", func(t *testing.T) {
		p := begin(t, path)
		_ = p.stdin.Close() // what the kernel does with the pipe when the host dies
		p.mustEnd(t)
	})

	t.Run("signals are the host's affair", func(t *testing.T) { survivesSignals(t, path) })

	t.Run("it ends by itself when it is told to", func(t *testing.T) {
		client := newClient(t, path)
		protocol, err := client.Client()
		if err != nil {
			t.Fatal(err)
		}
		if err := protocol.Ping(); err != nil {
			t.Errorf("grpc.health.v1.Health, service plugin: %v", err)
		}
		_ = protocol.Close() // GRPCController.Shutdown
		client.Kill()
		if client.Exited() {
			return
		}
		t.Error("it runs still")
	})
}

// refusesStrangers: a client that reaches the socket without the host's key gets no answer.
func refusesStrangers(t *testing.T, path string) {
	p := begin(t, path)
	parts := strings.Split(p.hello, "|")
	if len(parts) < 4 {
		t.Fatalf("the handshake is %q", p.hello)
	}
	raw, err := net.Dial(parts[2], parts[3])
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	if err := conn.HandshakeContext(within(t)); err != nil {
		return
	}
	// In TLS 1.3 the refusal comes after the handshake; a server that takes us begins with its settings.
	deadline, _ := within(t).Deadline()
	_ = conn.SetDeadline(deadline)
	_, _ = conn.Write([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"))
	if n, err := conn.Read(make([]byte, 64)); err == nil {
		t.Errorf("it talks to whoever has no certificate: %d bytes", n)
	} else if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("it neither refuses who has no certificate, nor talks to them")
	}
}

// rawProcess is a plugin's process with nothing of go-plugin around it.
type rawProcess struct {
	command *exec.Cmd
	stdin   io.WriteCloser
	hello   string
	sockets string
	// config has the only key that the process accepts.
	config *plugin.ClientConfig
	// ended is closed when standard output has come to its end.
	ended chan struct{}
}

// begin starts the plugin with a node's environment, after any further variables, and reads its handshake. The test's cleanup kills it.
func begin(t testing.TB, path string, further ...string) *rawProcess {
	t.Helper()
	sockets, err := os.MkdirTemp("", "us") //nolint:usetesting // the path must be short
	if err != nil {
		t.Fatal(err)
	}
	handshake := contract.Handshake()
	config, environment, err := contract.NewClientConfig(path)
	if err != nil {
		t.Fatal(err)
	}
	p := &rawProcess{command: exec.Command(path), config: config, sockets: sockets, ended: make(chan struct{})}
	p.command.Env = slices.Concat(further, environment, []string{
		handshake.MagicCookieKey + "=" + handshake.MagicCookieValue,
		"PLUGIN_PROTOCOL_VERSIONS=" + strconv.Itoa(contract.ProtocolVersion),
		"PLUGIN_UNIX_SOCKET_DIR=" + sockets, "PLUGIN_MIN_PORT=10000", "PLUGIN_MAX_PORT=25000",
		contract.EnvParentWatch + "=stdin", contract.EnvLogLevel + "=info",
	})
	p.command.Stderr = &logWriter{t}
	stdout, err := p.command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if p.stdin, err = p.command.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := p.command.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(stdout)
	hello := make(chan string, 1)
	go func() {
		defer close(p.ended)
		line, _ := lines.ReadString('\n')
		hello <- strings.TrimSpace(line)
		_, _ = io.Copy(io.Discard, lines)
	}()
	t.Cleanup(func() {
		_ = p.command.Process.Kill()
		<-p.ended
		_ = p.command.Wait()
		_ = os.RemoveAll(sockets)
	})
	select {
	case p.hello = <-hello:
	case <-within(t).Done():
		t.Fatal("it did not complete the handshake")
	}
	if p.hello == "" {
		t.Fatal("it ended, or wrote an empty line, where the handshake should be")
	}
	return p
}

// mustEnd waits until the process has closed its standard output, which is what a dead one does.
func (p *rawProcess) mustEnd(t *testing.T) {
	t.Helper()
	select {
	case <-p.ended:
	case <-within(t).Done():
		t.Error("it did not end")
	}
}
