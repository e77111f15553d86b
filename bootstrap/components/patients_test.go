package components_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/profiler"
)

func TestErrorsHidePatientsData(t *testing.T) {
	const patient = `{"segments":[{"tag":"MSH"},{"tag":"PID","f5_1":"Secret"}]}`
	var log bytes.Buffer
	made := factory(t, components.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	failure := func(consumer, expression string) string {
		step := spec(t, profiler.KindService, "{mapping: 'root = "+expression+"'}")
		step.Previous = new(spec(t, profiler.KindConsumer, consumer))
		service, err := made.Service(step)
		must(t, err)
		_, failures := outcomes(t, service, patient)
		must(t, service.Close(within(t)))
		if failures[0] == nil {
			t.Fatalf("%s has not failed", expression)
		}
		return errors.Join(failures...).Error()
	}
	const plain, batches = "{fs: {directory: in}}", "{fs: {directory: in, records: hl7}}"
	for _, call := range []string{".number()", `.ts_parse("20060102")`, ".keys()", " + 1"} {
		for _, got := range []string{failure(plain, `this.hl7("PID-5.1")`+call), failure(batches, "this.segments.1.f5_1"+call)} {
			if strings.Contains(got, "Secret") {
				t.Errorf("%s: %s", call, got)
			}
		}
	}
	if got := log.String(); strings.Contains(got, "Secret") || !strings.Contains(got, "***") {
		t.Errorf("the log has:\n%s", got)
	}
	if got := failure(plain, "this.segments.1.f5_1.number()"); !strings.Contains(got, "Secret") {
		t.Errorf("without HL7 the error lacks its value: %s", got)
	}

	consumer := spec(t, profiler.KindConsumer, plain)
	consumer.OrderBy = &yaml.Node{Kind: yaml.ScalarNode, Value: `this.hl7("PID-5.1").number()`}
	tracker, err := made.Tracker(consumer)
	must(t, err)
	if _, err := tracker.(ports.Orderer).OrderValue([]ports.Batch{batch(patient)}); err == nil || !strings.Contains(err.Error(), `"***"`) {
		t.Errorf("order-by: %v", err)
	}
}
