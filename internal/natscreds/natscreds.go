// Package natscreds validates NATS credentials files.
package natscreds

import (
	"fmt"

	"github.com/nats-io/nats.go"
)

// Check has the NATS client read the file and sign with its key, without a connection. The error names the file.
func Check(file string) error {
	var options nats.Options
	err := nats.UserCredentials(file)(&options)
	if err == nil {
		_, err = options.UserJWT()
	}
	if err == nil {
		_, err = options.SignatureCB([]byte("nonce"))
	}
	if err != nil {
		return fmt.Errorf("%s: want a credentials file as nsc makes it: %w", file, err)
	}
	return nil
}
