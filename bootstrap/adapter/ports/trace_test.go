package ports

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/plugins/component"
)

func TestTraceStateKeepsWhatFits(t *testing.T) {
	const parent = "00-5d1c0a7be2f94c3688aa01b2c3d4e5f6-00c1d2e3f4a5b6c7-01"
	short, long := "s="+strings.Repeat("x", 99)+",", "l="+strings.Repeat("x", 256)+","
	full := strings.Repeat(short, 10) + "a=bc" // maxTraceState bytes
	for _, c := range []struct{ state, want string }{
		{"a=b,\tc=d", "a=b, c=d"},
		{"a=b\r\nc: d", ""},
		{full, full},
		{full + ",c=d", full},
		{" ,\t" + full, full},
		{long + full, full},
		{strings.Repeat(long, 4) + "a=b", strings.Repeat(long, 3) + "a=b"},
	} {
		if got := ValidTrace(component.TraceContext{Parent: parent, State: c.state}); got.Parent != parent || got.State != c.want {
			t.Errorf("%q: got %q, want %q", c.state, got, c.want)
		}
	}
}
