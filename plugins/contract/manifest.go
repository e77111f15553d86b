package contract

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/understudy-ha/understudy/profiler"
)

// longestTitle limits a plugin's name and version, which are shown in tables.
const longestTitle = 100

// Sound returns the manifest without the parts that the host cannot use. The error joins the reasons for them.
func (m Manifest) Sound() (Manifest, error) {
	var faults []error
	for _, text := range []*string{&m.Name, &m.Version} {
		odd := func(r rune) bool { return !unicode.IsPrint(r) }
		if len(*text) > longestTitle || strings.ContainsFunc(*text, odd) {
			faults = append(faults, fmt.Errorf("its name or version is %.20q..., want at most %d printable characters", *text, longestTitle))
			*text = "?"
		}
	}
	interests := m.Interests
	m.Interests = nil
	for _, i := range interests {
		if i.Kind < profiler.KindAdapter || i.Kind > profiler.KindProducer {
			faults = append(faults, fmt.Errorf("it wants to see components of kind %d, which this host does not have", i.Kind))
			continue
		}
		if ask := i.Messages; ask != nil && (ask.Timeout < 0 || ask.Late > profiler.LateFail) {
			faults = append(faults, fmt.Errorf("it wants messages to wait %s with policy %d; a default replaces what is invalid", ask.Timeout, ask.Late))
			i.Messages = &profiler.MessageInterest{Payload: ask.Payload, Timeout: max(0, ask.Timeout)}
			if ask.Late <= profiler.LateFail {
				i.Messages.Late = ask.Late
			}
		}
		if i.Required && (!i.Lifecycle || i.Observes) {
			faults = append(faults, fmt.Errorf("its interest in each %s is required, but lacks lifecycle or only observes; each start waits for its answer", i.Kind))
			i.Lifecycle, i.Observes = true, false
		}
		if i.Required && i.Skippable {
			faults = append(faults, fmt.Errorf("its interest in each %s is both required and skippable; each start waits for its answer", i.Kind))
			i.Skippable = false
		}
		m.Interests = append(m.Interests, i)
	}
	return m, errors.Join(faults...)
}

// Awaited reports whether no init and no start of this kind happens without the agent's answer.
func (i Interest) Awaited() bool { return i.Required || i.Lifecycle && !i.Observes && !i.Skippable }
