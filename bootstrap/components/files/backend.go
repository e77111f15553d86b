package files

import (
	"errors"

	"github.com/understudy-ha/understudy/plugins/component"
)

// ErrChanged is the error for a file that is no longer the version that was asked for.
var ErrChanged = errors.New("the file has changed")

// Backend describes a kind of server.
type Backend struct {
	// Name is that of the consumer and the producer, such as sftp.
	Name string
	// Noun completes the summaries: "a folder on an SFTP server".
	Noun string
	// Options are the connection options, including the one that names the folder. The shared options are added to them.
	Options []component.Option
	// New reads the connection options. The rules of [component.Definition.New] apply: it does not connect.
	New func(options *component.Config, env component.Env) (Location, error)
}

// Location is a folder on a server.
type Location struct {
	// Storage may also implement [component.Surveyor].
	Storage Storage
	// Server identifies the server and the account in messages and ids, such as sftp://user@host:22 or s3://host/bucket. It is the same
	// on every node, and contains no secret.
	Server string
	// Directory is the folder, as a name for Storage.
	Directory string
}

// Components returns the definitions of the consumer and the producer.
func (b Backend) Components() []component.Definition {
	return nil
}
