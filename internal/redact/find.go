package redact

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	// secretSuffixes end the names of settings whose value is always a secret, in lower case and without separators.
	secretSuffixes = []string{
		"password", "passwd", "pwd", "passphrase", "secret", "token", "apikey", "accesskey", "secretkey", "privatekey", "authorization", "cookie",
		"signature", "sig",
	}
	// secretWords are the words that mark a name as that of a secret, wherever they occur in it.
	secretWords = []string{"password", "passwd", "pass", "pw", "secret", "token", "credential", "credentials", "jwt", "bearer"}
	// weakSuffixes end the names of secrets, but also those of other settings, such as sort_key. The value decides.
	weakSuffixes = []string{"key", "auth", "code", "pat", "session", "hmac", "salt", "seed"}
	// publicWords are name endings of settings that are not secret, because they only locate or identify something.
	publicWords = []string{
		"file", "dir", "directory", "folder", "path", "home", "url", "uri", "endpoint", "host", "hostname", "port", "address", "name", "user",
		"username", "id", "type", "version", "timeout", "ttl",
	}
)

var (
	urlInText = regexp.MustCompile(`[a-zA-Z][\w+.-]*://[^\s"]+`)
	// bareLogin is user:password@ without a scheme, as in a MySQL DSN.
	bareLogin = regexp.MustCompile(`^[^\s:/@?#]*:(\S+)@`)
	// bareToken is token@host:port, a NATS address without its scheme.
	bareToken  = regexp.MustCompile(`^([^\s:@]+)@[\w.-]+:\d+$`)
	assignment = regexp.MustCompile(`(?:^|[?&;,\s])([\w.-]+)=('[^']*'|"[^"]*"|[^&#\s]+)`)
	// yamlPair is name: value in YAML that may not parse; the space after the colon may be missing.
	yamlPair   = regexp.MustCompile(`([\w.-]+)["']?[ \t]*[:=][ \t]*`)
	anchorName = regexp.MustCompile(`^[*&!]([\w-]+)`)
	shellWord  = regexp.MustCompile(`"[^"]*"?|'[^']*'?|\S+`)
	alnumRun   = regexp.MustCompile(`[0-9A-Za-z]{16,}`)
	shortRun   = regexp.MustCompile(`[0-9A-Za-z]{10,}`)
	wordRun    = regexp.MustCompile(`[\w-]{20,}`)
	hexRun     = regexp.MustCompile(`[0-9a-f]{32,}`)
	uuid       = regexp.MustCompile(`(?i)[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
)

func words(name string) []string {
	return strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return !unicode.IsLetter(r) })
}

func endsWith(name string, suffixes []string) bool {
	plain := strings.Join(words(name), "")
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(plain, suffix) })
}

func isPublicName(name string) bool {
	all := words(name)
	return len(all) > 0 && slices.Contains(publicWords, all[len(all)-1])
}

// isSecretName reports whether the value of a setting with this name is a secret, whatever it looks like.
func isSecretName(name string) bool {
	return endsWith(name, secretSuffixes) ||
		!isPublicName(name) && slices.ContainsFunc(words(name), func(word string) bool { return slices.Contains(secretWords, word) })
}

// isCredential is isSecretName for parameters, headers and environment variables, where "key" usually means an API key.
func isCredential(name, value string) bool {
	return isSecretName(name) || endsWith(name, weakSuffixes) && (len(value) >= 12 || len(value) >= 6 && hasDigit(value))
}

func hasDigit(text string) bool { return strings.ContainsAny(text, "0123456789") }

func hasLetter(text string) bool { return strings.ContainsFunc(text, unicode.IsLetter) }

func hasMixedCase(text string) bool {
	return strings.ToLower(text) != text && strings.ToUpper(text) != text
}

// isOpaque reports whether a text can only be a token: it has a long run of characters that are not words.
func isOpaque(text string) bool {
	return hexRun.MatchString(text) ||
		slices.ContainsFunc(alnumRun.FindAllString(text, -1), func(run string) bool { return hasDigit(run) && hasLetter(run) }) ||
		slices.ContainsFunc(wordRun.FindAllString(text, -1), func(run string) bool { return hasDigit(run) && hasMixedCase(run) })
}

// looksRandom is a weaker test than isOpaque, for places where a token is likely.
func looksRandom(text string) bool {
	return isOpaque(text) || uuid.MatchString(text) || slices.ContainsFunc(shortRun.FindAllString(text, -1), func(run string) bool {
		return hasDigit(run) && hasLetter(run) || len(run) >= 16 && hasMixedCase(run)
	})
}

// InText returns the credentials in a value of the configuration: in URLs, connection strings and name=value pairs.
func InText(text string) []string { return inText(text, isOpaque) }

// InPrivateText is InText for a value that is likely to hold a token, so that a UUID in a URL counts as one.
func InPrivateText(text string) []string { return inText(text, looksRandom) }

// mayHaveLoginOrAssignment is true if one of the patterns of inText matches. It is false for most texts, and far quicker than they are.
func mayHaveLoginOrAssignment(text string) bool {
	return strings.Contains(text, "://") || strings.Contains(text, "@") || strings.Count(text, "=") > strings.Count(text, " =")
}

func inText(text string, isToken func(string) bool) (found []string) {
	if !mayHaveLoginOrAssignment(text) {
		return nil
	}
	for _, match := range urlInText.FindAllString(text, -1) {
		found = append(found, inURL(strings.TrimRight(match, "'"), isToken)...)
	}
	if schemePrefix.MatchString(text) {
		if !strings.Contains(text, "\n") && strings.ContainsAny(text, ` "`) { // the password may contain these
			found = append(found, inURL(text, func(string) bool { return false })...)
		}
	} else if match := bareLogin.FindStringSubmatch(text); match != nil {
		found = append(found, strings.TrimLeft(match[1], "/"))
	} else if match := bareToken.FindStringSubmatch(text); match != nil {
		found = append(found, match[1])
	}
	for _, match := range assignment.FindAllStringSubmatch(text, -1) {
		if value := strings.Trim(match[2], `'"`); isSecretName(match[1]) {
			found = append(found, value)
		}
	}
	return found
}

// InSetting returns the value of a setting if its name marks it as a secret.
func InSetting(name, value string) []string {
	if !isSecretName(name) {
		return nil
	}
	return withoutScheme(value)
}

// InHeader is InSetting for an HTTP header.
func InHeader(name, value string) []string {
	if !isCredential(name, value) {
		return nil
	}
	return withoutScheme(value)
}

// withoutScheme returns a value, and also what follows its authentication scheme, as in "Bearer abc".
func withoutScheme(value string) []string {
	if _, credentials, has := strings.Cut(value, " "); has {
		return []string{value, credentials}
	}
	return []string{value}
}

// InVariable returns the credentials in an environment variable. Host names, ports and folders are none.
func InVariable(name, value string) []string {
	found := InPrivateText(value)
	switch {
	case name == "PWD" || name == "OLDPWD" || schemePrefix.MatchString(value):
	case isCredential(name, value):
		found = append(found, withoutScheme(value)...)
	case !isPublicName(name) && !strings.HasPrefix(value, "/") && (isOpaque(value) || uuid.MatchString(value)):
		found = append(found, value)
	}
	return found
}

// InURLPart returns the credentials in a value that is inserted into a URL's path or query, or into a header.
func InURLPart(value string) (found []string) {
	for part := range strings.SplitSeq(value, "/") {
		if looksRandom(part) || len(part) >= 8 && hasDigit(part) && hasLetter(part) || len(part) >= 16 {
			found = append(found, part)
		}
	}
	return found
}

// InCommand returns the credentials in the arguments of a program: --password=x, --token x, -u user:x, "Authorization: x" and URLs.
func InCommand(arguments []string) (found []string) {
	for i, argument := range arguments {
		found = append(found, InPrivateText(argument)...)
		if name, value, is := strings.Cut(argument, ": "); is && !strings.Contains(name, " ") {
			found = append(found, InHeader(name, value)...)
		}
		if i == 0 || !strings.HasPrefix(arguments[i-1], "-") || strings.Contains(arguments[i-1], "=") || strings.HasPrefix(argument, "-") {
			continue
		}
		switch flag := arguments[i-1]; {
		case flag == "-u" || flag == "--user":
			_, password, _ := strings.Cut(argument, ":")
			found = append(found, password)
		case !strings.HasPrefix(flag, "--no-"):
			found = append(found, InSetting(flag, argument)...)
		}
	}
	return found
}

// programWord matches a string literal, or a word outside of one.
var programWord = regexp.MustCompile(`"((?:[^"\\\n]|\\.)*)"|'([^'\n]*)'|([^\s"',\[\]]+)`)

// InProgram returns the credentials in the command lines within a mapping or a script, whether they are lists or strings.
func InProgram(text string) (found []string) {
	var words []string
	for _, match := range programWord.FindAllStringSubmatch(text, -1) {
		literal := match[1] + match[2]
		if words = append(words, literal+match[3]); strings.Contains(literal, " ") {
			found = append(found, InProgram(strings.ReplaceAll(literal, `\"`, `"`))...)
		}
	}
	return append(found, InCommand(words)...)
}

// InYAML returns the credentials in YAML text that may not parse, in the forms in which a syntax error may quote them.
func InYAML(text string) (found []string) {
	for line := range strings.Lines(text) {
		rest := strings.TrimSpace(line)
		found = append(found, InText(rest)...)
		for at := yamlPair.FindStringSubmatchIndex(rest); at != nil; at = yamlPair.FindStringSubmatchIndex(rest) {
			name := rest[at[2]:at[3]]
			if rest = rest[at[1]:]; strings.HasPrefix(rest, "{") || !isSecretName(name) && !endsWith(name, weakSuffixes) {
				continue
			}
			var value string
			value, rest = cutBefore(rest, ",}]")
			if value = strings.Trim(value, ` "'`); strings.HasPrefix(value, "${") {
				continue
			}
			found = append(found, InHeader(name, value)...)
			if match := anchorName.FindStringSubmatch(value); match != nil {
				found = append(found, InHeader(name, match[1])...)
			}
		}
	}
	return found
}

// InProperty returns the credentials in the value of a property, which may be a list of URLs or a command line.
func InProperty(value string) []string {
	found := InCommand([]string{value})
	arguments := shellWord.FindAllString(value, -1)
	for i := range arguments {
		arguments[i] = strings.Trim(arguments[i], `"'`)
	}
	return append(found, InCommand(arguments)...)
}

// Value returns the value of a property without the credentials that it contains.
func Value(value string) string {
	var secrets Secrets
	secrets.Add(InProperty(value)...)
	return secrets.Hide(value)
}
