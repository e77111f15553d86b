package er7_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7/er7"
)

func parse(t *testing.T, raw string) *er7.Message {
	t.Helper()
	m, err := er7.Parse([]byte(raw))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestValuesAndOffsets(t *testing.T) {
	const raw = er7.ByteOrderMark + "MSH|^~\\&#|LAB|H1|||20260331||ACK^A01|7\rMSA|AE|a\\F\\b\rERR|^^^204&Unknown&HL70357~x|\"\"\r"
	m := parse(t, raw)
	msa, _ := m.Find("MSA")
	fault, _ := m.Find("ERR")
	missing, found := m.Find("PID")
	for i, c := range []struct {
		value er7.Value
		want  string
	}{
		{m.Header.Field(1), "|"}, {m.Header.Field(2).Component(1), `^~\&#`}, {m.Header.Field(7), "20260331"}, {m.Header.Field(9).Component(2), "A01"},
		{m.Header.Field(10).Subcomponent(1), "7"}, {m.Header.Field(15).Component(2), ""}, {msa.Field(2), "a|b"}, {missing.Field(1).Component(1), ""},
		{fault.Field(1).Component(4).Subcomponent(3), "HL70357"}, {fault.Field(1).Repetition(2), "x"},
	} {
		if got := c.value.Text(); got != c.want || raw[c.value.Offset:c.value.End()] != string(c.value.Raw) {
			t.Errorf("value %d is %q at offset %d, want %q", i, got, c.value.Offset, c.want)
		}
	}
	if found || !fault.Field(2).IsNull() || m.Syntax.EncodingCharacters() != `^~\&#` {
		t.Errorf("PID found: %v, null: %v, MSH-2: %q", found, fault.Field(2).IsNull(), m.Syntax.EncodingCharacters())
	}
}

func TestTheEndOfTheHeaderEndsSegments(t *testing.T) {
	for raw, want := range map[string][]string{
		"MSH|^~\\&":                           {`MSH|^~\&`},
		"MSH|^~\\&\rNTE|a\nb\r\rZ01\r\n":      {`MSH|^~\&`, "NTE|a\nb", "Z01"},
		"\nMSH|^~\\&\nNTE|a\rb\n":             {`MSH|^~\&`, "NTE|a\rb"},
		"MSH|^~\\&\r\nNTE|a\nb\r\nZ01|\n\x1a": {`MSH|^~\&`, "NTE|a\nb", "Z01|"},
	} {
		var got []string
		for s := range parse(t, raw).Segments() {
			got = append(got, string(s.Raw))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q has the segments %q, want %q", raw, got, want)
		}
	}
}

func TestBadHeaders(t *testing.T) {
	for _, raw := range []string{"", "MS", "MSH", "MSH|", "MSH||A", "MSH|^^\\&|", "MSH|^~\\&#!|", "MSH|SECRET|", "PID|SECRET", "BHS|^~\\&"} {
		if _, err := er7.Parse([]byte(raw)); err == nil || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%q: %v", raw, err)
		}
	}
}

func TestBytesInsideCharactersAreNoDelimiters(t *testing.T) {
	for charset, name := range map[string]string{
		"GB 18030-2000": "\x81|\x81\\\x81^", "BIG-5": "\xa5|\xb3\\", "Shift_JIS": "\x83|\xb1", "~ISO IR87": "\x1b$BF|K\\\x1b(B", "8859/1": "\xe9",
	} {
		m := parse(t, "MSH|^~\\&|"+name+"|H1||||||7||||||||"+charset+"\r")
		escaped, _ := m.Syntax.AppendEscaped(nil, name)
		if got := m.Header.Field(3).Component(1).Text(); got != name || m.Header.Field(10).Text() != "7" || string(escaped) != name {
			t.Errorf("%s: MSH-3 is %q, MSH-10 is %q, and the name is escaped as %q", charset, got, m.Header.Field(10).Text(), escaped)
		}
	}
}

func TestEscapes(t *testing.T) {
	s := er7.Standard()
	for text, want := range map[string]string{`|^~\&#`: `\F\\S\\R\\E\\T\#`, "a\r\n\x1c\x00\t": `a\X0D\\X0A\\X1C\\X00\` + "\t", `""`: `\X22\\X22\`, `"""`: `"""`} {
		if got, exact := s.AppendEscaped(nil, text); string(got) != want || !exact || string(s.Unescape(got)) != text {
			t.Errorf("%q is escaped as %q, want %q", text, got, want)
		}
	}
	if got, want := string(s.Unescape([]byte(`\H\a\N\\.br\\X4142\\X4\\P\b\`))), "\\H\\a\\N\\\nAB\\X4\\\\P\\b\\"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, exact := parse(t, "MSH|^~|").Syntax.AppendEscaped(nil, "a|b&"); string(got) != "a b&" || exact {
		t.Errorf("without an escape character: %q, %v", got, exact)
	}
}
