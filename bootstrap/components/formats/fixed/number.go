package fixed

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/cockroachdb/apd/v3"
)

// The values of the option sign.
const (
	signNone      = "none"
	signLeading   = "leading"
	signTrailing  = "trailing"
	signMinus     = "minus"
	signOverpunch = "overpunch"
)

// These replace the last digit, from 0 to 9, of a zoned decimal of COBOL.
const punchedPlus, punchedMinus = "{ABCDEFGHI", "}JKLMNOPQR"

// numberForm is how a field writes a number. No conversion goes through a float.
type numberForm struct {
	decimals int
	// mark is "" if it is implied, and sign may be "" for signNone.
	mark, sign string
}

// parse takes a text that is not blank, without the spaces that pad it.
func (n numberForm) parse(text string) (json.Number, error) {
	digits, negative := n.cutSign(text)
	marked := true
	if n.mark != "" {
		at := len(digits) - n.decimals - 1
		if marked = at >= 0 && digits[at] == n.mark[0]; marked {
			digits = digits[:at] + digits[at+1:]
		}
	}
	if !marked || digits == "" || strings.Trim(digits, "0123456789") != "" {
		return "", fmt.Errorf("%.60q is not a number with %s: correct the file, or the layout", text, n)
	}
	digits = strings.TrimLeft(digits, "0")
	sign := ""
	if negative && digits != "" {
		sign = "-"
	}
	digits = strings.Repeat("0", max(n.decimals+1-len(digits), 0)) + digits
	whole, fraction := digits[:len(digits)-n.decimals], digits[len(digits)-n.decimals:]
	return json.Number(strings.TrimSuffix(sign+whole+"."+fraction, ".")), nil
}

// cutSign returns no digits if the place of a trailing sign has another character. A space is a plus.
func (n numberForm) cutSign(text string) (digits string, negative bool) {
	rest, last := text[:len(text)-1], text[len(text)-1]
	switch n.sign {
	case signLeading, signMinus:
		if text[0] == '+' || text[0] == '-' {
			return strings.TrimLeft(text[1:], " "), text[0] == '-'
		}
	case signTrailing:
		if strings.IndexByte("+- ", last) < 0 {
			return "", false
		}
		return rest, last == '-'
	case signOverpunch:
		if i := strings.IndexByte(punchedPlus+punchedMinus, last); i >= 0 {
			return rest + string(rune('0'+i%10)), i >= 10
		}
	}
	return text, false
}

// String describes the form in an error.
func (n numberForm) String() string {
	mark := "an implied mark"
	if n.mark != "" {
		mark = fmt.Sprintf("the mark %q", n.mark)
	}
	return fmt.Sprintf("%d decimals, %s and sign: %s", n.decimals, mark, cmp.Or(n.sign, signNone))
}

// format returns what precedes any zeros, and what follows them. It never rounds.
func (n numberForm) format(text string) (sign, digits string, err error) {
	number, _, err := apd.NewFromString(text)
	if err != nil || number.Form != apd.Finite {
		return "", "", fmt.Errorf("%.60q is not a number", text)
	}
	number.Reduce(number)
	zeros, negative := int(number.Exponent)+n.decimals, number.Sign() < 0
	if zeros < 0 {
		return "", "", fmt.Errorf("%.60s has more than %d decimals: round it in a mapping", text, n.decimals)
	}
	if digits = number.Coeff.String(); !number.IsZero() {
		digits += strings.Repeat("0", zeros)
	}
	if n.mark != "" {
		digits = strings.Repeat("0", max(n.decimals+1-len(digits), 0)) + digits
		digits = digits[:len(digits)-n.decimals] + n.mark + digits[len(digits)-n.decimals:]
	}
	sign, punched := "+", punchedPlus
	if negative {
		sign, punched = "-", punchedMinus
	}
	switch last := len(digits) - 1; {
	case n.sign == signLeading, n.sign == signMinus && negative:
		return sign, digits, nil
	case n.sign == signTrailing:
		return "", digits + sign, nil
	case n.sign == signOverpunch:
		return "", digits[:last] + string(punched[digits[last]-'0']), nil
	case negative:
		return "", "", fmt.Errorf("%.60s is negative, but the field has no sign: set sign", text)
	}
	return "", digits, nil
}
