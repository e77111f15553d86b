package testserver

import (
	_ "embed" // for the program
	"os"
	"path/filepath"
	"testing"
)

//go:embed testdata/Hapi.java
var hapiProgram []byte

// HAPI returns the command of a program that sends or receives HL7 messages with HAPI. testdata/Hapi.java describes its arguments. If HAPI is
// not installed, it skips the test as Connectors does.
func HAPI(t testing.TB) []string {
	t.Helper()
	if _, found := Installed("hapi"); !found {
		Connectors(t)
	}
	program := filepath.Join(t.TempDir(), "Hapi.java")
	if err := os.WriteFile(program, hapiProgram, 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{
		"java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dhapi.home=" + filepath.Dir(program), // it keeps a counter there
		"-cp", filepath.Join(libraries(t, "hapi", "connector-servers"), "*"), program,
	}
}
