package xml

import (
	"bytes"
	"fmt"
	"regexp"
)

// The values of the option numbers of xslt. The XPath methods also have the last.
const numbersFloat, numbersFinite, numbersDecimal = "float", "finite", "decimal"

const (
	// notFinite takes Infinity only as a whole value, because it is also a word.
	notFinite = `\b(NaN)\b|(?:^|[>";,\n])-?(Infinity)(?:$|[<";,\r\n])`
	// strayDigits matches 0.0999999999999943 and 79960.0000000013, but not a small number such as 0.000000001.
	strayDigits = `(\d+\.\d*9{7}[0-8]?\d{1,4}|(?:[1-9]\d*\.|0\.0*[1-9])\d*0{7}[1-9]\d{0,3})\b`
)

// wrongNumbers matches what each value of the option forbids in a result. The groups have the number.
var wrongNumbers = map[string]*regexp.Regexp{numbersFinite: regexp.MustCompile(notFinite), numbersDecimal: regexp.MustCompile(notFinite + "|" + strayDigits)}

// checkNumbers fails if a stylesheet has computed a wrong number. One that it has copied from its input is the sender's business.
func checkNumbers(wrong *regexp.Regexp, output []byte, input func() []byte) error {
	if wrong == nil {
		return nil
	}
	var given map[string]bool
	for _, groups := range wrong.FindAllSubmatch(output, -1) {
		if given == nil {
			text := input()
			given = map[string]bool{"Infinity": bytes.Contains(text, []byte("Infinity"))}
			for _, copied := range wrong.FindAllSubmatch(text, -1) {
				given[string(bytes.Join(copied[1:], nil))] = true
			}
		}
		switch number := string(bytes.Join(groups[1:], nil)); {
		case given[number]:
		case number == "NaN" || number == "Infinity":
			return fmt.Errorf("the stylesheet has computed %s: a value is missing, is not a plain number, or is divided by zero; set numbers: %s to deliver that",
				number, numbersFloat)
		case len(number) > floatDigits:
			return fmt.Errorf("the stylesheet has computed %.40s, which has the rounding error of a binary float; write it with format-number(), or set numbers: %s",
				number, numbersFinite)
		}
	}
	return nil
}

// floatDigits is the number of digits from which on xsltproc shows a rounding error.
const floatDigits = 14
