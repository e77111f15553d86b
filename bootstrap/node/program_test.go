package node

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// TestScriptsThatDoNotStart: a shell would run most of them, the system does not.
func TestScriptsThatDoNotStart(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("scripts are no programs here")
	}
	path := filepath.Join(t.TempDir(), "check.sh")
	for content, want := range map[string]string{
		"#!/bin/sh\nexit 0\n":              "",
		"#!/usr/bin/env sh\n":              "",
		"\x7fELF\x02\x01\x01\x00\x00":      "",
		"":                                 "",
		"#!/bin/sh\r\nexit 0\r\n":          "CRLF",
		"\uFEFF#!/bin/sh\nexit 0\n":        "byte order mark",
		"exit 0\n":                         "without a #! line",
		"#!/opt/none/python\n":             "interpreter",
		"#!/usr/bin/env understudy-none\n": "interpreter",
	} {
		if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := checkScript(path); (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path)) {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
	}
}
