package interlok

import (
	"regexp"
	"testing"
)

func TestJavaRegexpReplacesAsJavaDoes(t *testing.T) {
	for _, c := range [][4]string{
		{`a.*`, "X", "ab\r\nc", "X\r\nc"},
		{`(\d+)$`, "<$1>", "1 2\r\n", "1 <2>\r\n"},
		{`[\s,]+`, `\$`, "a\v, b", "a$b"},
		{`(?i)(?<l>\p{Alpha})\u0031`, "", "", "error"},
		{`(?<l>\p{Alpha})\u0031\Q.\E`, "${l}x", "é1. b1.", "é1. bx"},
		{`(a)`, "$2", "", "error"}, {`a(?=b)`, "", "", "error"}, {`(a)\1`, "", "", "error"}, {`a*+`, "", "", "error"},
		{`[a-z&&[^b]]`, "", "", "error"}, {`\bword`, "", "", "error"}, {`(?m)^a`, "", "", "error"}, {`a\`, "", "", "error"},
	} {
		got := "error"
		if converted, err := convertRegexp(c[0], replaceText); err == nil {
			pattern := regexp.MustCompile(converted)
			if replacement, err := javaReplacement(c[1], pattern); err == nil {
				got = pattern.ReplaceAllString(c[2], replacement+"${end}")
			}
		}
		if got != c[3] {
			t.Errorf("%q: got %q", c, got)
		}
	}
}
