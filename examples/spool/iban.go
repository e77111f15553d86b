package spool

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

// IBAN is a service that removes the white space from an IBAN, and fails the part if the form or the check digits are wrong.
func IBAN() component.Definition {
	spec := component.Spec{Name: "iban", Summary: "Validates an IBAN.", Capabilities: component.Capabilities{Pure: true}}
	return component.DefineService(spec, func(*component.Config, component.Env) (iban, error) { return iban{}, nil })
}

type iban struct{}

func (iban) Open(context.Context) error  { return nil }
func (iban) Close(context.Context) error { return nil }

func (iban) Process(_ context.Context, parts []*component.Message) ([]*component.Message, error) {
	for _, part := range parts {
		compact := strings.Join(strings.Fields(string(part.Content)), "")
		if err := validate(compact); err != nil {
			part.Err = component.Content(err) // a retry would not help
			continue
		}
		part.Content, part.Metadata["country"] = []byte(compact), compact[:2]
	}
	return parts, nil
}

var ibanForm = regexp.MustCompile(`^[A-Z]{2}[0-9]{2}[A-Z0-9]{11,30}$`)

func validate(text string) error {
	if !ibanForm.MatchString(text) {
		return errors.New("not an IBAN: want a country code, two check digits, and 11 to 30 digits or capital letters")
	}
	remainder := 0
	for _, c := range text[4:] + text[:4] {
		if c >= 'A' {
			remainder = (remainder*100 + int(c-'A') + 10) % 97
		} else {
			remainder = (remainder*10 + int(c-'0')) % 97
		}
	}
	if remainder != 1 {
		return errors.New("the check digits of the IBAN are wrong")
	}
	return nil
}
