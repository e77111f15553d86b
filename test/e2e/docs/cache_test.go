package docs_test

import (
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestTrackSources keeps Go's test cache from reusing a result after a change: the tests here read the whole project through git and make.
func TestTrackSources(t *testing.T) {
	if err := cluster.TrackSources(); err != nil {
		t.Fatal(err)
	}
}
