package sftp

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"
)

// knownHosts holds the entries of a known_hosts file for one server.
type knownHosts struct {
	file   string
	verify ssh.HostKeyCallback
	keys   []knownhosts.KnownKey
	// certified is set if one of the keys is that of a certificate authority.
	certified bool
}

// readKnownHosts takes a missing file for an empty one, so that the first connection shows the server's key.
func readKnownHosts(file, address string) (*knownHosts, error) {
	hosts := &knownHosts{file: file}
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		hosts.verify, err = knownhosts.New()
		return hosts, err
	}
	if err == nil {
		hosts.verify, err = knownhosts.New(file)
	}
	if err != nil {
		return nil, err
	}
	// The library reveals the keys of a host only in the error for a wrong one.
	wrong, err := ssh.NewPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize))
	if err != nil {
		return nil, err
	}
	if mismatch, is := errors.AsType[*knownhosts.KeyError](hosts.verify(address, &net.TCPAddr{}, wrong)); is {
		hosts.keys = mismatch.Want
	}
	lines := strings.Split(string(text), "\n")
	hosts.certified = slices.ContainsFunc(hosts.keys, func(key knownhosts.KnownKey) bool {
		return key.Line <= len(lines) && strings.HasPrefix(strings.TrimSpace(lines[key.Line-1]), "@cert-authority")
	})
	return hosts, nil
}

// prefer puts the algorithms of the known keys first. A server has keys of several types, and would otherwise present one that the
// file lacks.
func (k *knownHosts) prefer(algorithms []string) []string {
	rank := func(algorithm string) int {
		keyType := algorithm
		if algorithm == ssh.KeyAlgoRSASHA256 || algorithm == ssh.KeyAlgoRSASHA512 {
			keyType = ssh.KeyAlgoRSA
		}
		switch certificate := strings.Contains(algorithm, "-cert-"); {
		case certificate && k.certified:
			return 0
		case certificate:
			return 4
		case slices.ContainsFunc(k.keys, func(known knownhosts.KnownKey) bool { return known.Key.Type() == keyType }):
			return 1
		case algorithm == ssh.KeyAlgoED25519:
			return 2
		}
		return 3
	}
	return slices.SortedStableFunc(slices.Values(algorithms), func(a, b string) int { return rank(a) - rank(b) })
}

// check implements ssh.HostKeyCallback.
func (k *knownHosts) check(address string, peer net.Addr, key ssh.PublicKey) error {
	err := k.verify(address, peer, key)
	if err == nil {
		return nil
	}
	mismatch, is := errors.AsType[*knownhosts.KeyError](err)
	if !is {
		return fmt.Errorf("the host key %s is not accepted by %s: %w", ssh.FingerprintSHA256(key), k.file, err)
	}
	if len(mismatch.Want) == 0 {
		return fmt.Errorf("the host key is unknown. Its fingerprint is %s; if the server's operator confirms that, add this line to %s on every node: %s",
			ssh.FingerprintSHA256(key), k.file, knownhosts.Line([]string{address}, key))
	}
	return fmt.Errorf("the host key has changed, or another server is answering, so no credentials were sent. Its fingerprint is %s; only if the server's "+
		"operator confirms that, replace line %d of %s on every node by: %s",
		ssh.FingerprintSHA256(key), mismatch.Want[0].Line, k.file, knownhosts.Line([]string{address}, key))
}
