package methods

import (
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

func textMethods() map[string]method {
	return map[string]method{
		"re_replace_first": {params(bloblang.NewStringParam("pattern"), bloblang.NewStringParam("value")), newReplaceFirst},
		"split_lines": {params(
			bloblang.NewInt64Param("count"), bloblang.NewInt64Param("header").Default(0), bloblang.NewBoolParam("skip_empty").Default(false),
		), newSplitLines},
		"sha384": onBytes(func(data []byte) (any, error) {
			sum := sha512.Sum384(data)
			return sum[:], nil
		}),
		"encode_mime_base64": onBytes(func(data []byte) (any, error) {
			const bytesPerLine = 57
			var lines []string
			for chunk := range slices.Chunk(data, bytesPerLine) {
				lines = append(lines, base64.StdEncoding.EncodeToString(chunk))
			}
			return strings.Join(lines, "\r\n"), nil
		}),
		"decode_mime_base64": onBytes(func(text []byte) (any, error) {
			compact := strings.TrimSpace(string(text)) // the decoder skips line breaks
			if strings.HasSuffix(compact, "=") {
				return base64.StdEncoding.DecodeString(compact)
			}
			return base64.RawStdEncoding.DecodeString(compact)
		}),
	}
}

func newReplaceFirst(args *bloblang.ParsedParams) (bloblang.Method, error) {
	source, value, err := stringArguments(args, "pattern", "value")
	pattern, patternErr := regexp.Compile(source)
	return bloblang.StringMethod(func(text string) (any, error) {
		at := pattern.FindStringSubmatchIndex(text)
		if at == nil {
			return text, nil
		}
		return string(pattern.ExpandString([]byte(text[:at[0]]), value, text, at)) + text[at[1]:], nil
	}), errors.Join(err, patternErr)
}

func newSplitLines(args *bloblang.ParsedParams) (bloblang.Method, error) {
	count, countErr := args.GetInt64("count")
	header, headerErr := args.GetInt64("header")
	skipEmpty, skipErr := args.GetBool("skip_empty")
	if err := errors.Join(countErr, headerErr, skipErr); err != nil {
		return nil, err
	}
	if count < 1 || header < 0 {
		return nil, fmt.Errorf("count is %d and header %d, but count must be positive and header not negative", count, header)
	}
	lineFeeds := strings.NewReplacer("\r\n", "\n", "\r", "\n")
	return bloblang.BytesMethod(func(content []byte) (any, error) {
		var head, body []string
		for line := range strings.Lines(lineFeeds.Replace(string(content))) {
			if !strings.HasSuffix(line, "\n") {
				line += "\n"
			}
			if int64(len(head)) < header {
				head = append(head, line)
			} else if !skipEmpty || line != "\n" {
				body = append(body, line)
			}
		}
		pieces, start, size := []any{}, strings.Join(head, ""), 0
		for chunk := range slices.Chunk(body, int(count)) {
			piece := start + strings.Join(chunk, "")
			size += len(piece)
			if err := errors.Join(budget.CheckSize(int64(size)), budget.CheckParts(len(pieces)+1)); err != nil {
				return nil, err
			}
			pieces = append(pieces, piece)
		}
		return pieces, nil
	}), nil
}
