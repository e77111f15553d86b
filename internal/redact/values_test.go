package redact

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// configure adds a text of the configuration until the test ends.
func configure(t *testing.T, text string) {
	t.Helper()
	AddConfiguration(text)
	t.Cleanup(configured.Clear)
}

func TestTextWithoutValues(t *testing.T) {
	configure(t, `root.born = this.birth_date.ts_parse("2006-01-02") http://erp.example:81/patients 4711 items price open /srv/2026/out`)
	for text, want := range map[string]string{
		`parsing time "Secret \"x\"" as "2006-01-02"`:                              `parsing time "***" as "2006-01-02"`,
		`got number (4711) in line (line 1)`:                                       `got number (***) in line (line 1)`,
		"got string from field `this.f5_1` (\"born\")":                             "got string from field `this.f5_1` (\"***\")",
		`can't insert: entry 'O'Secret' exists`:                                    `can't insert: entry '***' exists`,
		`POST http://erp.example:81/patients/Secret?a=b: refused`:                  `POST http://erp.example:81/patients/***: refused`,
		`Post "http://erp.example:81/patients/4711/closed": EOF`:                   `Post "http://erp.example:81/patients/***": EOF`,
		`status 400: {"Secret`:                                                     `status 400: {"***"`,
		`bigint: "Al "Secret" Doe" (SQLSTATE 22008)`:                               `bigint: "***" (SQLSTATE 22008)`,
		`bigint: ""Secret" Doe" is wrong`:                                          `bigint: "***" is wrong`,
		`got "" for "the connection"`:                                              `got "***" for "***"`,
		`violates unique constraint "pat_pkey"`:                                    `violates unique constraint "pat_pkey"`,
		`column "birth_date" has no value`:                                         `column "birth_date" has no value`,
		`number: 4711 is out of the range of int8`:                                 `number: *** is out of the range of int8`,
		`an integer, but got 7.25; call round()`:                                   `an integer, but got ***; call round()`,
		`tcp: 10.0.0.1:2575: 550 Error 1062: no`:                                   `tcp: 10.0.0.1:2575: 550 Error 1062: no`,
		`550 5.1.1 <jane@example.org>: Jane Doe 31.03.1971 unknown`:                `550 5.1.1 <***>: *** unknown`,
		`open in/Doe_Jane.json: permission denied`:                                 `open in/***: permission denied`,
		`record 31031971 of Müller 李 is invalid`:                                   `record *** of *** is invalid`,
		`404 Not Found: Page, Long and May`:                                        `404 Not Found: *** and ***`,
		`failed.max-messages is 3, the value is 4`:                                 `failed.max-messages is 3, the value is ***`,
		"got bool from field `this.hiv` (true)":                                    "got bool from field `this.hiv` (***)",
		`strconv.ParseInt: parsing "born": invalid syntax`:                         `strconv.ParseInt: parsing "***": invalid syntax`,
		`got "http://erp.example:81/patients"`:                                     `got "***"`,
		`column "born 4711" is unknown`:                                            `column "***" is unknown`,
		`message digest:cee30a45c2f7fef6: digest:4711`:                             `message digest:cee30a45c2f7fef6: ***`,
		`the value M is not A`:                                                     `the value *** is not ***`,
		`value 130 is too large`:                                                   `value *** is too large`,
		`element 3: value 2: is null`:                                              `element 3: value 2: is null`,
		`items.3.price must be less than or equal to 9.5`:                          `items.***.price must be less than or equal to 9.5`,
		`items.4711.Doe is required`:                                               `items.*** is required`,
		`Error 1062 (23000): Duplicate entry 'open' for key 'patients.born'`:       `Error 1062 (23000): Duplicate entry '***' for key 'patients.born'`,
		`Error 1292 (22007): Incorrect date value: 'x' for column 'born' at row 1`: `Error 1292 (22007): Incorrect date value: '***' for column 'born' at row 1`,
		`ERROR: invalid input syntax for type integer: "open" (SQLSTATE 22P02)`:    `ERROR: invalid input syntax for type integer: "***" (SQLSTATE 22P02)`,
		`write /srv/2026/out/2026: no space left on device`:                        `write /srv/2026/out/***: no space left on device`,
		`dial tcp [fd00::1]:5432: connection refused`:                              `dial tcp [fd00::1]:5432: connection refused`,
		`entry 'open is too long`:                                                  `entry '***'`,
		`description=maximum messages exceeded, description=Doe`:                   `description=maximum messages exceeded, ***`,
		`AE, error 101 at PID-5.1`:                                                 `AE, error 101 at PID-5.1`,
		`has 2000 bytes: no answer within 1m30s`:                                   `has 2000 bytes: no answer within 1m30s`,
	} {
		if got := TextWithoutValues(text); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTheCauseIsNotHidden(t *testing.T) {
	configure(t, `root = [this.a.ts_strptime("%d.%m.%Y %H:%M"), this.b.ts_parse("20060102"), this.c == "31.01.1971"]`)
	configure(t, "02 Jan 2006")
	for _, text := range []string{
		`cannot multiply types string (from this) and number (from number literal)`,
		`cannot subtract types null (from this) and number (from number literal)`,
		`failed to parse "VALUE" with "%d.%m.%Y %H:%M": the month has no such day`,
		`parsing time "VALUE" as "20060102": cannot parse "VALUE" as "2006"`,
		`parsing time "VALUE" as "02 Jan 2006": cannot parse "VALUE" as "Jan"`,
		`open out/VALUE: sftp: "Permission denied" (SSH_FX_PERMISSION_DENIED)`,
		`sftp: "VALUE is locked" (SSH_FX_FAILURE)`,
		`write: 550 "VALUE: Permission denied"`,
		`x509: certificate has expired or is not yet valid: current time 2027-01-06T07:00:00+01:00 is after 2026-12-31T23:59:59Z`,
		`Error 1062 (23000): Duplicate entry 'VALUE' for key 'people.uq_insurance_no'`,
		`Error 3819 (HY000): Check constraint 'people_chk_1' is violated.`,
		"a foreign key constraint fails (`ward`.`visits`, CONSTRAINT `fk_who` FOREIGN KEY (`who`) REFERENCES `people` (`no`))",
		`got "VALUE" with "VALUE"`,
	} {
		for _, value := range []string{"Qzxdoe", "19710331", "1971-03-31"} {
			got, want := TextWithoutValues(strings.ReplaceAll(text, "VALUE", value)), strings.ReplaceAll(text, "VALUE", Hidden)
			if got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
	if got := TextWithoutValues(`got "31.01.1971" and "20060102"`); got != `got "***" and "***"` {
		t.Errorf("values that equal a text of the configuration are shown: %s", got)
	}
}

func TestAVerbatimTextStays(t *testing.T) {
	own := func(text string) error { return Verbatim(errors.New(text)) }
	err := errors.Join(fmt.Errorf("Doe: %w; Roe", own("o")), fmt.Errorf("part 2: %w", own(`no customer "4711"`)), own("Poe"))
	if got, want := WithoutValues(err), "***: o; ***\npart 2: no customer \"4711\"\nPoe"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheTextsOfManyPartsAreBounded(t *testing.T) {
	failures := make([]error, 8000)
	for i := range failures {
		failures[i] = fmt.Errorf("part %d: %w", i, Verbatim(fmt.Errorf("order %d is on hold", i)))
	}
	got := WithoutValues(errors.Join(failures...))
	if len(got) > 2*maxScanned || !strings.HasPrefix(got, "part 0: order 0 is on hold") || !strings.HasSuffix(got, "order 7999 is on hold") {
		t.Errorf("got %d bytes: %s", len(got), Shorten(got, 200))
	}
}

func TestCauseAndField(t *testing.T) {
	configure(t, "born")
	for text, want := range map[string]string{
		"failed assignment (line 1): field `this.born`: parsing \"Doe\"": "failed assignment: field `this.born`",
		`Data too long for column 'born' at row 1`:                       `column 'born'`,
		`lab:2575 has answered AE, error 101 at PID-5.1`:                 `at PID-5.1`,
		"400 Bad Request: \"field `Doe`\"":                               "400 Bad Request",
		`column "Doe" is unknown`:                                        "",
	} {
		if got := CauseAndField(text); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestHandlerWithoutValues(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(HandlerWithoutValues(slog.NewTextHandler(&out, nil)))
	log.With("cause", "Doe").WithGroup("g").Warn("failed", "other", errors.New("Doe is unknown"), "reason", "Doe", "message-id", "m4711")
	if got := out.String(); strings.Contains(got, "Doe") || !strings.Contains(got, "*** is unknown") || !strings.Contains(got, "m4711") {
		t.Errorf("the log has %s", got)
	}
	if log.With(userLineKey, true).Warn("mine", "error", "Doe"); !strings.Contains(out.String(), "error=Doe") {
		t.Errorf("the line of a log processor was changed: %s", &out)
	}
}

func TestAnAttributeIsFilteredUnlessItIsListed(t *testing.T) {
	for _, c := range []struct {
		attr slog.Attr
		want string
	}{
		{slog.String("fallback_error", "Doe is unknown"), `fallback_error="*** is unknown"`},
		{slog.Any("rows", []string{"Doe"}), "rows=[***]"},
		{slog.Group("answer", "text", "Doe"), "answer.text=***"},
		{slog.Any("path", errors.New("Doe")), "path=***"},
		{slog.Int("key", 4711), "key=***"},
		{slog.String("row-key", "closed"), "row-key=***"},
		{slog.Int("keys", 4711), "keys=4711"},
		{slog.Duration("took", time.Minute), "took=1m0s"},
		{slog.String("file", "Doe.json"), "file=Doe.json"},
	} {
		var out bytes.Buffer
		log := slog.New(HandlerWithoutValues(slog.NewTextHandler(&out, nil)))
		log.Warn("failed", c.attr)
		log.With(c.attr).Warn("failed")
		if strings.Count(out.String(), " "+c.want+"\n") != 2 {
			t.Errorf("want %s in both lines of\n%s", c.want, &out)
		}
	}
}

func FuzzTextWithoutValues(f *testing.F) {
	f.Add(`line 1: "a`, `' (`)
	f.Add("'", "\xff\"")
	f.Fuzz(func(t *testing.T, before, after string) {
		if got := TextWithoutValues(before + " Qzx-4711 " + after); strings.Contains(got, "Qzx-4711") {
			t.Errorf("got %q", got)
		}
	})
}
