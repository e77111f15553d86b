package avro

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// maxDepth bounds the nesting of records, arrays and maps.
	maxDepth = 1000
	// meterStep is how much a result may grow between two checks.
	meterStep = 256 << 10
)

// meter bounds the results of one call of a service while they grow. A few bytes of Avro can stand for gigabytes of JSON.
type meter struct {
	ctx context.Context // it lives as long as one call
	// finished is the size of the results that are complete, and reserved is the size at the last check.
	finished, reserved int64
}

// check takes the size of the result in work.
func (m *meter) check(size int) error {
	total := m.finished + int64(size)
	if total-m.reserved < meterStep {
		return nil
	}
	if err := budget.CheckSize(total); err != nil {
		return err
	}
	if _, err := component.HostFrom(m.ctx).Reserve(m.ctx, total-m.reserved); err != nil { // the node releases it with the message
		return err
	}
	m.reserved = total
	return m.ctx.Err()
}

// finish counts a complete result.
func (m *meter) finish(result []byte) error {
	err := m.check(len(result))
	if err == nil {
		m.finished += int64(len(result))
	}
	return err
}
