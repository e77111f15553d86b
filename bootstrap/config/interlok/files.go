package interlok

import (
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
)

const keepingConsumer = "non-deleting-fs-consumer"

func fsConsumer(s *scope, e, connection *element) consumer {
	s.release(connection)
	directory, filter := consumeSource(e, "base-directory-url", "filter-expression")
	checkFolder(s, directory, directory.ownRef())
	config := fields("directory", s.path(directory)).setIf(e.boolean("create-dirs", false), "create", true)
	selectFiles(e, filter, config)
	e.ignore("log-all-exceptions")
	config.setIf(e.kind() == "traversing-fs-consumer", "recursive", true)
	if e.kind() == "traversing-fs-consumer" && filter != nil {
		filter.differs("the filter applies to files only, so all subfolders are read")
	}
	if e.kind() == keepingConsumer {
		config.set("after", "keep")
		if cache := e.child("processed-item-cache"); cache != nil && cache.kind() != "fs-inline-processed-item-cache" {
			cache.unsupported("this cache is not supported")
		}
		e.differs("finished files are remembered across restarts, so they are not read again")
	} else {
		e.ignore("reset-wip-files") // claimed files are always recovered
		otherSuffix(e, ".wip", config)
	}
	if sorter := e.child("file-sorter"); sorter != nil {
		order, _ := choose(sorter, "file sorter", map[string][2]string{
			"fs-sort-none": {}, "fs-sort-alphabetic": {}, "fs-sort-alphabetic-descending": {"", "down"},
			"fs-sort-last-modified": {"time"}, "fs-sort-last-modified-descending": {"time", "down"},
			"fs-sort-size": {"size"}, "fs-sort-size-descending": {"size", "down"},
		})
		config.setIf(order[0] != "", "order", order[0]).setIf(order[1] != "", "direction", order[1])
	}
	return consumer{config: fields("fs", config), metadata: renameMetadata("fs_", append([]string{
		"meta originalname = @fs_name",
		"meta fsFileSize = @fs_size.string()",
		"meta lastmodified = @fs_mod_time.ts_unix_milli().string()",
		"meta fsParentDir = @fs_dir.filepath_split().index(1)",
		`meta fsConsumeDir = @fs_dir + "/"`,
	}, consumeLocation("@fsConsumeDir"))...)}
}

func consumeLocation(value string) string { return "meta _interlokMessageConsumedFrom = " + value }

// selectFiles adds the options that decide which files are taken, and when.
func selectFiles(e, filter *element, config *object) {
	if pattern := filePattern(e, filter); pattern != "" {
		config.set("filter", pattern)
	}
	config.set("hidden", true).set("poll", pollInterval(e))
	if age := e.duration("quiet-interval", 0); age > 0 {
		config.set("min-age", age)
	}
}

// otherSuffix keeps the consumer from taking the files that Interlok has claimed with a suffix other than ours.
func otherSuffix(e *element, fallback string, config *object) {
	if suffix := e.text("wip-suffix", fallback); suffix != ".wip" {
		config.set("exclude", "regexp:"+regexp.QuoteMeta(suffix)+"$")
		e.differs("files in work end in .wip; files that Interlok has left with %s are not taken", suffix)
	}
}

// filePattern returns the filter of a consumer of files, or "" for all files.
func filePattern(consumer, filter *element) string {
	const commons = "org.apache.commons.io.filefilter."
	class, text := strings.TrimSpace(consumer.text("file-filter-imp", commons+"RegexFileFilter")), filter.ownText()
	if isOldGlob(consumer, filter) {
		class = "org.apache.oro.io.GlobFilenameFilter"
	}
	if text == "" && class == commons+"RegexFileFilter" {
		return ""
	}
	if strings.Contains(text, "/") {
		filter.gap("a filter for file names cannot contain a slash")
	}
	switch class {
	case commons + "RegexFileFilter", "org.apache.oro.io.Perl5FilenameFilter":
		pattern, err := javaRegexp(text)
		if err != nil {
			filter.gap("%v", err)
		}
		return "regexp:^(?:" + pattern + ")$"
	case commons + "WildcardFileFilter", "org.apache.oro.io.GlobFilenameFilter":
		if plainGlob.MatchString(text) {
			return text
		}
		if strings.HasPrefix(class, commons) {
			return "regexp:^" + strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(text)) + "$"
		}
	case commons + "SuffixFileFilter":
		return "regexp:" + regexp.QuoteMeta(text) + "$"
	case commons + "PrefixFileFilter":
		return "regexp:^" + regexp.QuoteMeta(text)
	case commons + "NameFileFilter":
		return "regexp:^" + regexp.QuoteMeta(text) + "$"
	}
	consumer.gap("the file filter %s is not supported with %q", class, text)
	return ""
}

// repeatedLetter matches a star that is unlikely in a regular expression for file names.
var repeatedLetter = regexp.MustCompile(`[\w-]\*`)

// isOldGlob reports whether the filter of an FTP consumer relies on the default of versions up to 3.8. The file does not name its version.
func isOldGlob(consumer, filter *element) bool {
	const ambiguous = "without <file-filter-imp>, Interlok reads %s as a glob up to version 3.8, and later as a regular expression; "
	text := filter.ownText()
	if !strings.HasSuffix(consumer.kind(), "ftp-consumer") || !consumer.has("destination") || consumer.has("file-filter-imp") ||
		!plainGlob.MatchString(text) || !strings.ContainsAny(text, "*?") {
		return false
	}
	_, err := javaRegexp(text)
	switch {
	case err != nil:
		filter.differs(ambiguous+"it is a glob here", text)
	case repeatedLetter.MatchString(text) && !strings.Contains(text, ".*"): // ORDER*.* finds its files either way
		filter.gap(ambiguous+"set org.apache.oro.io.GlobFilenameFilter or org.apache.commons.io.filefilter.RegexFileFilter", text)
	default:
		filter.differs(ambiguous+"it is a regular expression here", text)
	}
	return err != nil
}

// plainGlob matches a pattern in which our filters see only the wildcards * and ?.
var plainGlob = regexp.MustCompile(`^[\w*?-][\w*?.-]*$`)

func fsProducer(s *scope, e, connection *element, final bool) producer {
	s.release(connection)
	create := e.boolean("create-dirs", false)
	directory, below := fsDirectory(s, produceTarget(e, "base-directory-url"))
	if below != "" && !create {
		e.differs("folders that depend on the message are created, although create-dirs is not set")
	}
	// A missing folder fails only the message, so the workflow must be able to start without it.
	p := producer{kind: "fs", config: fields("directory", directory).setIf(create, "create", true), asService: !create}
	exists := "fail"
	if worker := e.child("fs-worker"); worker != nil {
		exists, _ = choose(worker, "worker", map[string]string{
			"fs-nio-worker": "fail", "fs-standard-worker": "fail", "fs-overwrite-file": "replace", "fs-append-file": "append",
		})
	}
	if temporary := e.child("temp-directory"); temporary != nil {
		temporary.close()
		switch exists {
		case "append":
			temporary.gap("Interlok replaces the file in this case instead of appending; remove one of the two options")
		case "fail":
			temporary.differs("files are staged in the target folder, and an existing file is not overwritten")
		}
	}
	if e.kind() == "large-fs-producer" && exists != "replace" {
		e.differs("an existing file is not overwritten; Interlok overwrites it with a file-backed message, whatever the fs-worker is")
	}
	if s.mentions("fsProduceDir") {
		e.gap("the metadata fsProduceDir is not set here")
	}
	nameFiles(s, e, &p, below, exists, final)
	p.config.setIf(exists == "append", "separator", "")
	return p
}

// fsDirectory splits a destination into its constant folder, and Bloblang for the path below that, if there is one.
func fsDirectory(s *scope, t target) (directory, below string) {
	checkFolder(s, t.at, t.text)
	if len(t.keys) == 0 && t.expression(s) == quote(t.text) {
		return s.path(t.at), ""
	}
	if end := strings.LastIndex(t.text[:max(strings.Index(t.text, "%message{"), 0)], "/"); end > 0 {
		if _, local := spec.LocalPath(s.resolve(t.text[:end+1])); local {
			return s.pathOf(t.at, t.text[:end]), "(" + expression(s, t.at, strings.TrimSuffix(t.text[end+1:], "/")) + ")" + urlToPath
		}
	}
	t.at.differs("the folder in the metadata must be below the working directory, as in file://localhost/./out; any other fails the message")
	return ".", "(" + t.expression(s) + ")" + urlToPath + `.re_replace_all("^(file:((//(localhost)?)?/\\./)?|\\./)", "").trim_suffix("/")`
}

// urlToPath is the Bloblang methods that decode the path of a file URL. As in Interlok, a backslash separates folders.
const urlToPath = `.replace_all_many(["\\", "/", "+", "%2B"]).unescape_url_query()`

// unrooted matches a path that has no scheme or drive, and begins with a name.
var unrooted = regexp.MustCompile(`^\w[^:]*$`)

// checkFolder reports the URL of a folder that Interlok takes for another one.
func checkFolder(s *scope, e *element, text string) {
	text = strings.TrimSpace(s.resolve(text))
	if unrooted.MatchString(text) {
		e.differs("this folder is below the working directory; Interlok takes it for /%s", text)
	}
	if strings.ContainsAny(text, `+?#\`) {
		e.differs("the folder is taken as it is written; Interlok reads + as a space and a backslash as a slash, and ends the path at ? or #")
	}
}

// idWithText matches the expression of a name that is the message's id, with plain text around it.
var idWithText = regexp.MustCompile(`^(?:"([\w .-]*)" \+ )?` + serviceMessageID + `(?: \+ "([\w .-]*)")?$`)

// nameFiles sets the name and if-exists of a producer of files.
func nameFiles(s *scope, e *element, p *producer, below, exists string, final bool) {
	creator := e.child("filename-creator")
	name, constant := fileNameOf(s, creator)
	unique, isService := strings.Contains(name, serviceMessageID), !final || p.asService
	// Both forms recognise a repeat after a takeover. The first would also take the file of an earlier step for one.
	if match := idWithText.FindStringSubmatch(name); match != nil && exists == "fail" && !isService && !s.namedByID && below == "" {
		p.config.set("name", match[1]+interpolate(producerMessageID)+match[2])
		return
	}
	if unique && exists == "fail" {
		exists = "keep-both"
	} else if exists == "fail" && !final { // a failure would cost the message its remaining pieces and services
		exists = "fail-if-other"
	}
	s.namedByID = s.namedByID || unique && isService
	if !final && (!s.imported || s.mayRead("producedname")) {
		p.before, name, constant = []step{mapping("meta producedname = " + name)}, "@producedname", ""
	}
	switch {
	case below != "":
		p.config.set("name", interpolate(below)+"/"+interpolate(name)).set("subfolders", true)
	case constant != "":
		p.config.set("name", literal(constant))
	default:
		p.config.set("name", interpolate(name))
	}
	p.config.setIf(exists != "fail", "if-exists", exists)
}

// fileNameOf returns Bloblang for the name of a file. constant is that name if it does not depend on the message.
func fileNameOf(s *scope, e *element) (name, constant string) {
	switch e.kind() {
	case "":
		return serviceMessageID, ""
	case "metadata-file-name-creator":
		return metadataOr(e.required("metadata-key").ownText(), e.ref("default-name", "MetadataFileNameCreator_default")), ""
	case "formatted-filename-creator":
		format := e.ref("filename-format", "%1$s")
		if strings.Contains(s.resolve(format), "%") {
			format = s.resolve(format)
		}
		if strings.Contains(s.resolve(format), "/") {
			e.gap("a file name cannot contain a slash; put the folder into the destination")
		}
		if name = formatName(s, e, format); name == quote(format) {
			constant = format
		}
		return name, constant
	}
	e.unsupported("this file name creator is not supported")
	return serviceMessageID, ""
}

// formatPiece matches an expression, or a conversion of java.util.Formatter.
var formatPiece = regexp.MustCompile(`%(?:message|payload)\{[^}]*\}|%(\d+\$|<)?([^a-zA-Z%]*)(t?[a-zA-Z%]?)`)

// formatName translates a format whose first argument is the message's id, and whose second is the time. Unlike Interlok, it does not look
// for conversions in the values of metadata.
func formatName(s *scope, e *element, format string) string {
	var pieces []string
	end, next, argument, dated := 0, 0, "", false
	text := func(to int) {
		if to > end {
			pieces = append(pieces, quote(format[end:to]))
		}
	}
	for _, at := range formatPiece.FindAllStringSubmatchIndex(format, -1) {
		text(at[0])
		whole := format[at[0]:at[1]]
		if end = at[1]; at[4] < 0 {
			pieces = append(pieces, expression(s, e, whole))
			continue
		}
		if whole == "%%" {
			pieces = append(pieces, `"%"`)
			continue
		}
		if at[2] < 0 {
			next++
			argument = string(rune('0'+min(next, 9))) + "$"
		} else if index := format[at[2]:at[3]]; index != "<" {
			argument = index
		}
		conversion := format[at[4]:at[7]]
		if part := timePart(conversion); argument == "2$" && part != "" {
			pieces, dated = append(pieces, part), true
		} else if argument == "1$" && conversion == "s" {
			pieces = append(pieces, serviceMessageID)
		} else {
			e.gap("the conversion %s is not supported in a file name", whole)
		}
	}
	text(len(format))
	name := strings.Join(pieces, " + ")
	if dated {
		now := "now()"
		if zone := s.system.namedZone(e); zone != "" {
			now += ".ts_tz(" + quote(zone) + ")"
		}
		return now + ".(t -> " + strings.ReplaceAll(name, `") + t.ts_strftime("`, "") + ")"
	}
	if name == "" {
		e.gap("the format is empty")
	}
	return name
}

// timePart returns Bloblang for a conversion of the time t, or "".
func timePart(conversion string) string {
	switch letter, found := strings.CutPrefix(conversion, "t"); {
	case !found || letter == "":
	case len(letter) == 1 && strings.ContainsAny(letter, "YymdjHIMSFTRz"):
		return `t.ts_strftime("%` + letter + `")`
	case letter == "L":
		return `t.ts_format(".000").slice(1)`
	case letter == "s":
		return "t.ts_unix().string()"
	case letter == "Q":
		return "t.ts_unix_milli().string()"
	}
	return ""
}
