// Package record encodes and decodes everything that is stored about a message, in the mirror and in the failed-message store. Released
// versions read and write these encodings, so none may change. The package is pure, and does not decide when anything is stored.
//
//	What                                Where it is stored                       File
//	the failure, and the doubt          the reason and the flag of the entry     entry.go
//	the basis of the keys               the envelope, appended to the payload    envelope.go
//	what the receivers may have         the envelope                             written.go
//	the services that a message knows   the envelope                             route.go
//	the place in the order of a key     the envelope                             ticket.go
//	the result for a repeat             the receipt of the entry                 receipt.go
//	the place of a split-off part       its id and its metadata                  id.go
//	trials, corrections, ended parts    memos, which are entries of their own    memos.go
//	returns, writers, accepted parts    notes, which are memos of a message      notes.go
package record

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file has the engine's comparisons of format versions. The format of a message decides its ids and keys for its whole life.

// AllowsParts reports whether the ids of parts were reserved when a message began. Version 0.1.0 had no such ids.
func AllowsParts(format ports.FormatVersion) bool { return format >= component.FormatParts }

// IsPositional reports whether the keys of a message consist of the positions of its steps and parts, as up to version 0.3.0. Later
// formats name the parts, and derive the keys from a ports.KeyScope.
func IsPositional(format ports.FormatVersion) bool { return format < component.FormatKeys }

// AllowsFrozen reports whether the results that led to the writes of a message were recorded with it. Versions up to 0.6.0 did not.
func AllowsFrozen(format ports.FormatVersion) bool { return format >= component.FormatFrozen }

// IsOld reports whether a message may have begun with other defaults and results than it has now. raised is set if the upgrade from
// release 0.8.0 has changed the behaviour of the cluster.
func IsOld(format ports.FormatVersion, raised bool) bool {
	return format < component.FormatOrigins || raised && format < component.FormatUniform
}

// maintainsUnreached reports whether every attempt of a message has recorded Return.Unreached. Versions up to 0.4.0 do not.
func maintainsUnreached(format ports.FormatVersion) bool { return format >= component.FormatReplies }
