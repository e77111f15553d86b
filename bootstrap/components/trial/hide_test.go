package trial

import "testing"

func TestSecretNumberInMetadata(t *testing.T) {
	var run Trial
	run.private.Add("98765432")
	if got := run.redactedObject(map[string]any{"pin": 98765432.0, "count": 7}); got["pin"] != "***" || got["count"] != 7 {
		t.Error(got)
	}
}
