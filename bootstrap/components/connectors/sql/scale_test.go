package sql

import "testing"

func TestLosesDigits(t *testing.T) {
	for text, want := range map[string]bool{
		"2.55": false, "2.5500": false, "255e-2": false, "0.000": false, "1e30": false, "text": false, "": false,
		"0.30000000000000004": false, "0.09999999999999432": false, "5.551115123125783e-17": false,
		"9.9399999999996": false, "8.1200000000008": false, "123456.780005": true,
		"2.555": true, "-0.001": true, "1e-9": true, "2.5500001": true, "0.3333333333333333": true, "12345678901234567.891": true, "1e-99999999999": true,
	} {
		if losesDigits(text, 2) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}
