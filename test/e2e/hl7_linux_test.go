package e2e_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestHL7BatchContinuesAfterATakeover(t *testing.T) {
	t.Parallel()
	readOverATakeover(t, "hl7", 1000, writeHL7Batch)
}

// writeHL7Batch returns the messages as they must be read.
func writeHL7Batch(t *testing.T, path string, messages int) string {
	t.Helper()
	var want strings.Builder
	file := []byte("FHS|^~\rBHS|^~\r")
	for i := range messages {
		file = fmt.Appendf(file, "MSH|^~\rPID|||%d\r", i)
		fmt.Fprintf(&want, `{"segments":[{"tag":"MSH","f1_1":"|","f2_1":"^~"},{"tag":"PID","f3_1":"%d"}]}`+"\n", i)
	}
	if err := os.WriteFile(path, fmt.Appendf(file, "BTS|%d\rFTS|1\r", messages), 0o644); err != nil {
		t.Fatal(err)
	}
	return want.String()
}
