package files_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/plugins/component"
)

// receiveBuffered receives as the consumer fs does. slow is set if that needed a call that may reach the storage.
func receiveBuffered(t *testing.T, consumer *files.Consumer) (delivery *component.Delivery, slow bool) {
	t.Helper()
	if delivery := consumer.ReceiveBuffered(t.Context()); delivery != nil {
		return delivery, false
	}
	consumer.FillBuffer(t.Context())
	return poll(t, consumer), true
}

// describeRecords settles a delivery, and returns all of it but the id of its file.
func describeRecords(t *testing.T, delivery *component.Delivery) string {
	t.Helper()
	must(t, delivery.Settle(t.Context(), nil))
	_, text, _ := strings.Cut(delivery.ID, "-")
	for _, part := range delivery.Parts {
		text += fmt.Sprintf(" %s %s", part.Meta("fs_record"), part.Content)
	}
	return fmt.Sprint(text, delivery.Fault != nil)
}

func TestBufferedRecordsAreTheSameMessages(t *testing.T) {
	const layouts = `records: fixed, fixed: {layouts: [{fields: [{name: a, width: 1}]}, {padding: true, fields: [{value: "9"}]}]}, batch: `
	valid := strings.Repeat("a\nb\nc\n", 200)
	content := valid + "9\n9\n" + valid + "too long\nd\ntoo long\n9\n" + valid
	for _, batch := range []string{"1", "7", "200"} {
		onEach(t, func(t *testing.T, s *server) {
			consumer := openConsumer(t, s, layouts+batch)
			var want, got []string
			s.put("in/first", content)
			for delivery := poll(t, consumer); delivery != nil; delivery = poll(t, consumer) {
				want = append(want, describeRecords(t, delivery))
			}
			s.put("in/second", content)
			slowCalls := 0
			for delivery, slow := receiveBuffered(t, consumer); delivery != nil; delivery, slow = receiveBuffered(t, consumer) {
				got = append(got, describeRecords(t, delivery))
				if slow {
					slowCalls++
				}
			}
			if len(want) == 0 || !slices.Equal(got, want) || len(contentsOf(s, "in")) > 0 {
				t.Errorf("batch %s: got %q, want %q; %d files are left", batch, got, want, len(contentsOf(s, "in")))
			}
			if slowCalls > 40 {
				t.Errorf("batch %s: %d of %d messages needed the storage", batch, slowCalls, len(got))
			}
		})
	}
}

func TestReturnedRecordGoesBeforeBufferedOnes(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		s.put("in/a", "1\n2\n3\n4\n5\n")
		consumer := openConsumer(t, s, "records: lines")
		expect(t, consumer, "1")
		second, _ := receiveBuffered(t, consumer)
		must(t, second.Settle(t.Context(), errors.New("refused")))
		time.Sleep(time.Minute)
		if again, _ := receiveBuffered(t, consumer); again.ID != second.ID {
			t.Errorf("got %s, want %s", again.ID, second.ID)
		}
	})
}
