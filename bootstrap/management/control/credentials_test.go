package control

import (
	"maps"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
)

func TestShownPartsHaveNoCredentialsOfSenders(t *testing.T) {
	mirrored := map[string]string{metaCredentials: "added=&token=1f2e", "token": "sesame", "added": "by hand", "order": "1"}
	want := map[string]string{metaCredentials: "added=&token=", "added": "by hand", "order": "1"}
	if parts, _ := shownParts([]failedstore.Part{{Metadata: mirrored}}, 0); !maps.Equal(parts[0].Metadata, want) {
		t.Errorf("got %v, want %v", parts[0].Metadata, want)
	}
}
