package program

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/child"
)

func TestChoosesFile(t *testing.T) {
	for expression, want := range map[string]bool{
		"document('rates.xml')/rate[@id = current()/@id]": false,
		`document("")/*`:                      false,
		"count(document) + my:document(.)":    false,
		"is-document(.)":                      false,
		"document(@href)":                     true,
		"{document (concat('a', .))}":         true,
		"1-document(.)":                       true,
		"document('a.xml', .)":                true,
		"document('a.xml') | document($name)": true,
		"dyn:evaluate(@path)":                 true,
	} {
		if got := choosesFile(expression); got != want {
			t.Errorf("%s: %v", expression, got)
		}
	}
}

func TestProgramIsRepeatedUnlessTheDocumentIsAtFault(t *testing.T) {
	lapsed, crashed, invalid := child.ErrTermOver, errors.New("crashed"), documentErrorf("too large")
	for _, results := range [][]error{
		{lapsed, lapsed, lapsed, lapsed, nil}, {crashed, lapsed, crashed, nil}, {crashed, crashed, crashed}, {lapsed, invalid},
	} {
		runs := 0
		_, err := repeat(t.Context(), func() (result, error) {
			runs++
			return result{}, results[min(runs, len(results))-1]
		})
		if runs != len(results) || !errors.Is(err, results[len(results)-1]) {
			t.Errorf("%v: got %v after %d runs", results, err, runs)
		}
	}
}

func TestTimeoutBlamesTheDocumentOnlyIfTheProgramWasBusy(t *testing.T) {
	config := Config{Program: "xsltproc", Timeout: time.Minute}
	for used, want := range map[time.Duration]bool{time.Second: false, 55 * time.Second: true} {
		if _, got := errors.AsType[*DocumentError](config.timeoutError(used)); got != want {
			t.Errorf("after %s of processor time: %v", used, got)
		}
	}
}
