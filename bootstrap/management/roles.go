package management

import (
	"fmt"
	"net/http"
	"slices"
)

// role is what a client may do. From roleViewer on, a role includes the rights of those before it.
type role int

const (
	// roleAnybody needs no login: the state of the cluster, without anything from the content of messages.
	roleAnybody role = iota
	// roleWorker may also make the requests of a worker node.
	roleWorker
	// roleViewer may search by business key, and sees keys and the answers of receivers.
	roleViewer
	// roleOperator sees payloads and error texts, and may retry, edit and drop messages.
	roleOperator
	// roleAdministrator may control the cluster and its workflows, erase records, and read the audit trail.
	roleAdministrator
)

var roleNames = []string{"", "worker", "viewer", "operator", "administrator"}

func (r role) String() string { return roleNames[r] }

func parseRole(name string) (r role, ok bool) {
	r = role(slices.Index(roleNames, name))
	return r, r > roleAnybody
}

// includes reports whether r has the rights of another role.
func (r role) includes(other role) bool {
	if other == roleWorker {
		return r == roleWorker || r == roleAdministrator
	}
	return r >= other
}

// require refuses an operator who lacks a role.
func (o operator) require(needed role) *refusal {
	if o.role.includes(needed) {
		return nil
	}
	return &refusal{code: http.StatusForbidden, text: fmt.Sprintf("this requires the role %s, and %s has the role %s", needed, o.name, o.role)}
}
