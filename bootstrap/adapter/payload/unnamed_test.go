package payload

import "testing"

func TestContainsWord(t *testing.T) {
	for text, want := range map[string]bool{"17": true, `{"n":170,"sku":17}`: true, "": false, "170": false, "1717": false, "ä17": false} {
		if got := containsWord([]byte(text), []byte("17")); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}
