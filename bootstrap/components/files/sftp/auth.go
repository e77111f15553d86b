package sftp

import (
	"errors"
	"strings"

	"golang.org/x/crypto/ssh"
)

// errNoAnswer ends a login in which the server asks for more than the password, or for the password again.
var errNoAnswer = errors.New("no answer to the server's prompt")

// authentication is the credentials for one login.
type authentication struct {
	key      ssh.Signer
	password string
	// passwordSent keeps a wrong password from counting twice against the account, once for each method.
	passwordSent bool
}

func (a *authentication) methods() (methods []ssh.AuthMethod) {
	if a.key != nil {
		methods = append(methods, ssh.PublicKeys(a.key))
	}
	if a.password != "" {
		methods = append(methods, ssh.PasswordCallback(a.sendPassword), ssh.KeyboardInteractive(a.answer))
	}
	return methods
}

func (a *authentication) sendPassword() (string, error) {
	if a.passwordSent {
		return "", errNoAnswer
	}
	a.passwordSent = true
	return a.password, nil
}

func (a *authentication) answer(_, _ string, questions []string, _ []bool) ([]string, error) {
	switch len(questions) {
	case 0:
		return nil, nil
	case 1:
		password, err := a.sendPassword()
		return []string{password}, err
	}
	return nil, errNoAnswer
}

// String names the credentials without revealing them.
func (a *authentication) String() string {
	var names []string
	if a.key != nil {
		names = append(names, "the key "+ssh.FingerprintSHA256(a.key.PublicKey()))
	}
	if a.password != "" {
		names = append(names, "the password")
	}
	return strings.Join(names, " and ")
}

// isRefusal reports whether a handshake has failed for its credentials. The library has no type for that.
func isRefusal(err error) bool {
	text := strings.ToLower(err.Error())
	return errors.Is(err, errNoAnswer) || strings.Contains(text, "unable to authenticate") || strings.Contains(text, "authentication fail") ||
		strings.Contains(text, refusedWithoutPrompt)
}

// refusedWithoutPrompt is the library's error if a server offers keyboard-interactive, and then refuses it without a question. OpenSSH
// does that without PAM, and so it is the last error after a wrong password.
const refusedWithoutPrompt = "unexpected message type 51 (expected 60)"
