package files_test

import (
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestFailIfOther(t *testing.T) {
	onEach(t, func(t *testing.T, s *server) {
		const options = "name: '${! @fs_name }', if-exists: fail-if-other"
		for term := range uint64(2) { // two messages with the same content, and their repeats
			producer := openProducer(t, s, options)
			must(t, producer.Produce(t.Context(), part("one", "a.csv", "same", term+1)))
			if err := producer.Produce(t.Context(), part("two", "a.csv", "same", term+1)); !component.IsContent(err) {
				t.Errorf("another message with the name: %v", err)
			}
			expectFiles(t, s, "out", map[string]string{"a.csv": "same"})
		}
		s.delete("out/a.csv")
		must(t, openProducer(t, s, options).Produce(t.Context(), part("two", "a.csv", "new", 3)))
		expectFiles(t, s, "out", map[string]string{"a.csv": "new"})
	})
}
