package queue

import (
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/internal/redact"
)

// Parsed members take several times their size, and parsing all of a large group for each member would take quadratic time. So an
// evaluation keeps the groups with at least minCached members, and beyond maxCachedBytes of content only the current one.
const (
	minCached      = 8
	maxCachedBytes = 16 << 20
)

// condition is the option until.
type condition struct{ mapping *bloblang.Executor }

func newCondition(expression string) (*condition, error) {
	mapping, err := exact.Parse("root.v = " + expression)
	return &condition{mapping}, err
}

// evaluation applies a condition to the groups of one reader.
type evaluation struct {
	*condition
	// cache is by the value of the group, and bytes the size of the payloads in it.
	cache map[string]parsed
	bytes int
}

// parsed is the first members of a group. last identifies the payload of the last one.
type parsed struct {
	members []any
	last    *byte
	bytes   int
}

func (c *condition) start() *evaluation { return &evaluation{condition: c, cache: map[string]parsed{}} }

// holds implements ports.QueueRule.Until.
func (e *evaluation) holds(value string, payloads [][]byte) (complete bool, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("until: %s", redact.Shorten(err.Error(), redact.MaxError))
		}
	}()
	defer ports.Recover("the expression", &err)
	members, err := e.parse(value, payloads)
	if err != nil {
		return false, err
	}
	group := service.NewMessage(nil)
	group.SetStructured(members)
	group.MetaSetMut(MetaGroup, value)
	result, err := message.Query(group, e.mapping)
	if err != nil {
		return false, err
	}
	var root any
	if result != nil {
		root, _ = result.AsStructured() // without it there is no boolean
	}
	fields, _ := root.(map[string]any)
	complete, isBool := fields["v"].(bool)
	if !isBool {
		return false, fmt.Errorf("the result is of the type %T; want true or false", fields["v"])
	}
	return complete, nil
}

func (e *evaluation) parse(value string, payloads [][]byte) ([]any, error) {
	known := e.cache[value]
	e.bytes -= known.bytes
	delete(e.cache, value)
	if n := len(known.members); n == 0 || n != len(payloads)-1 || known.last != &payloads[n-1][0] {
		known = parsed{}
	}
	for _, payload := range payloads[len(known.members):] {
		part, err := decode(payload)
		if err != nil {
			return nil, err
		}
		member, err := message.ParseJSON(part.Content, false)
		if err != nil {
			return nil, fmt.Errorf("member %d: %w", len(known.members)+1, err)
		}
		known = parsed{members: append(known.members, member), last: &payload[0], bytes: known.bytes + len(payload)}
	}
	if len(payloads) >= minCached {
		if e.bytes > maxCachedBytes {
			e.cache, e.bytes = map[string]parsed{}, 0
		}
		e.cache[value], e.bytes = known, e.bytes+known.bytes
	}
	return known.members, nil
}
