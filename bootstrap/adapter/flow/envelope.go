package flow

import (
	"encoding/json"
	"errors"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Envelope is what the engine records with the payload of a message, in the mirror and in the failed-message store. No service can change it.
type Envelope struct {
	// Route is the Route that the recorded step belongs to.
	Route string `json:"route,omitempty"`
	// Occurrence and Edit are those of ports.KeyScope.
	Occurrence string `json:"occurrence,omitempty"`
	Edit       string `json:"edit,omitempty"`
	// FailedAt is the step at which the message was stored, and Stored has the digests that its parts had then. They reveal an edit.
	FailedAt string         `json:"failedAt,omitempty"`
	Stored   []ports.Digest `json:"stored,omitempty"`
}

// ParseEnvelope is the inverse of Envelope.Encode. Versions up to 0.3.0 record none.
func ParseEnvelope(data []byte) (e Envelope, err error) {
	if len(data) > 0 && json.Unmarshal(data, &e) != nil {
		return e, errors.New("the envelope of the message is damaged, so its keys are not known")
	}
	return e, nil
}

// Encode returns the envelope as it is recorded.
func (e Envelope) Encode() []byte {
	data, _ := json.Marshal(e) // it has only strings and numbers
	return data
}

// Identity is how a receiver recognises a write.
type Identity struct {
	Format ports.FormatVersion
	Scope  ports.KeyScope
	// Exact is ports.Call.Exact.
	Exact bool
}

// Naming says how the parts that a service makes get their names. The zero value gives none.
type Naming struct {
	// ByContent names a part by its content, so that it keeps its name if an edit or another adapter file changes the other parts.
	ByContent bool
	// Basis is set instead if the content may differ between attempts. A part is then named by its number, and by this digest of
	// everything that decides the numbers.
	Basis string
}

// keys derives the identities of the writes of one message.
type keys struct {
	format ports.FormatVersion
	scope  ports.KeyScope
	exact  bool
	// failedAt is the index of the step at which the message was stored. A retry repeats the steps before it under their old keys, whatever
	// has been edited: they have had their effect.
	failedAt int
}

func newKeys(id string, c *Content) keys {
	k := keys{format: c.Format, exact: c.Exact}
	for part, is := ParsePartID(id); is; part, is = ParsePartID(id) {
		id = part.Parent
	}
	if c.Format >= component.FormatKeys {
		k.scope = ports.KeyScope{MessageID: id, Occurrence: c.Envelope.Occurrence, Edit: c.Envelope.Edit}
	}
	return k
}

// identity returns that of the step with this index.
func (k keys) identity(route Route, index int) Identity {
	id := Identity{Format: k.format, Scope: k.scope, Exact: k.exact}
	if index < len(route.Stations) {
		id.Scope.Step = route.Stations[index].Key
	}
	if index < k.failedAt {
		id.Scope.Edit, id.Exact = "", false
	}
	return id
}

// naming returns the Naming of the last of these services.
func (k keys) naming(services []Service) Naming {
	if k.scope.IsZero() || !slices.ContainsFunc(services, varies) {
		return Naming{ByContent: !k.scope.IsZero()}
	}
	basis := []string{k.scope.Edit}
	for _, s := range services {
		if !s.writes() { // the address of a server may be corrected
			basis = append(basis, s.Digest)
		}
	}
	return Naming{Basis: ports.DigestOf(basis...).String()}
}

func varies(s Service) bool { return s.Varies }
