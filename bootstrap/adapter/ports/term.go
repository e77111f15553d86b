package ports

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// ParseTerm parses the value of MetaTerm, "number:node".
func ParseTerm(text string) (cluster.Term, error) {
	number, node, found := strings.Cut(text, ":")
	n, err := strconv.ParseUint(number, 10, 64)
	if !found || err != nil || node == "" {
		return cluster.Term{}, fmt.Errorf("metadata %s is %q: want number:node, or nothing on a node without an election", MetaTerm, text)
	}
	return cluster.Term{Number: n, Node: node}, nil
}
