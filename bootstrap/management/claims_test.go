package management

import (
	"encoding/json"
	"testing"
)

func TestIDTokenMustBeIssuedToThisClient(t *testing.T) {
	for token, want := range map[string]bool{
		`{"aud": "us"}`:                         true,
		`{"aud": ["us"], "azp": null}`:          true,
		`{"aud": ["other", "us"], "azp": "us"}`: true,
		`{"aud": ["us", "other"]}`:              false,
		`{"aud": "us", "azp": "other"}`:         false,
	} {
		var c claims
		if err := json.Unmarshal([]byte(token), &c); err != nil || c.issuedTo("us") != want {
			t.Errorf("%s: want %v (error: %v)", token, want, err)
		}
	}
}
