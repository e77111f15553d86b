package csv

import "testing"

func TestValuesAreNotTakenForATitle(t *testing.T) {
	const table, ambiguous = "name,price\nBolt,1\nNut,2\n", "error: set header-row"
	tableCases{
		"codes":               {"", "sku\nA100\nB200,promo\nC300,5", ambiguous},
		"codes from line 2":   {"", "sku\nB200,promo\nC300,5", ambiguous},
		"codes with a gap":    {"", "Article number\nA100\n\nfreight,promo,x\nC300,5,y", ambiguous},
		"padded codes":        {"", "sku,\nA100,\nB200,promo\nC300,5", ambiguous},
		"words":               {"", "name\nBolt\nNut,large,x\nScrew,5,y", ambiguous},
		"words with a gap":    {"", "name\nAda\n\nbob;eve\njo;max", ambiguous},
		"phrases":             {"", "Product name\nSteel bolt\nSteel nut,promo\nWasher,5", ambiguous},
		"one column":          {"separator: none", "sku\nA100\nB200,promo", `[{"sku":"A100"},{"sku":"B200,promo"}]`},
		"header-row decides":  {"header-row: 3", "Prices\nMarch\n" + table, boltAndNut},
		"numbers decide":      {"numbers: [p]", "Prices\nMarch\nn,p\na,1\n", `[{"n":"a","p":1}]`},
		"one line":            {"", "Prices\n" + table, boltAndNut},
		"a line and a label":  {"", "Prices\nDate: today\n" + table, boltAndNut},
		"two lines and a gap": {"", "Acme Ltd\nPrice list\n\n" + table, boltAndNut},
		"a wider table":       {"", "Acme Ltd\nPrice list\na,b,c\nx,y,1\n", `[{"a":"x","b":"y","c":"1"}]`},
		"two named figures":   {"", "Sales\n2024-03-01\nday,sum\n2024-03-01,5\n", `[{"day":"2024-03-01","sum":"5"}]`},
	}.run(t)
}
