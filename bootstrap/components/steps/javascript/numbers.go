package javascript

import (
	"bytes"
	"fmt"
	"regexp"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// bigInteger matches a script that can calculate with long integers, which it can only write as text.
var bigInteger = regexp.MustCompile(`\bBigInt\b|\dn\b`)

// checkNumbers returns a content failure if a script has written a long number of its input as the nearest float, as JSON.parse and
// Number do.
func (s *service) checkNumbers(before, after *component.Message) error {
	input := textsOf(before)
	roundings := message.FindRoundings(input, message.NumberScope{InStrings: true})
	if roundings == nil {
		return nil
	}
	output, inStrings := writtenTexts(before, after), !s.hasBigIntegers
	if roundings.Check(output, inStrings) == nil { // Except can only remove errors
		return nil
	}
	roundings.Except(input)
	if err := roundings.Check(output, inStrings); err != nil {
		return component.Content(fmt.Errorf("script: %w", err))
	}
	return nil
}

// textsOf joins the content of a part and the values of its metadata.
func textsOf(part *component.Message) []byte {
	texts := bytes.Clone(part.Content)
	for key := range part.Metadata {
		text, _ := metadataText(part, key).(string)
		texts = append(append(texts, ' '), text...)
	}
	return texts
}

// writtenTexts is textsOf without the metadata that a script has left as it was. A script sets only strings.
func writtenTexts(before, after *component.Message) []byte {
	texts := bytes.Clone(after.Content)
	for key, value := range after.Metadata {
		if text, is := value.(string); is && before.Metadata[key] != text {
			texts = append(append(texts, ' '), text...)
		}
	}
	return texts
}
