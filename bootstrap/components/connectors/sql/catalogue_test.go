package sql

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Every error class in the installed server's catalogue has been classified: an unknown class would count as a content fault.
func TestPostgresCatalogue(t *testing.T) {
	files, _ := filepath.Glob("/usr/share/postgresql/*/errcodes.txt")
	if len(files) == 0 {
		t.Skip("PostgreSQL's errcodes.txt is not installed (apt-get install postgresql)")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		codes := map[string]bool{"25P04": true, "10": true, "72": true, "UF001": true} // not in every version
		for _, m := range regexp.MustCompile(`(?m)^(\w{5})\s+[EWS]\s+(\w+)`).FindAllStringSubmatch(string(text), -1) {
			codes[m[1]], codes[m[1][:2]] = true, true
			if _, known := postgresKinds[m[1][:2]]; !known {
				t.Errorf("%s: the class of %s %s is not classified", file, m[1], m[2])
			}
		}
		for code := range postgresKinds {
			if !codes[code] {
				t.Errorf("%s has no %s", file, code)
			}
		}
	}
}

// The numbers of the content faults have these names in MariaDB's catalogue.
func TestMariaDBCatalogue(t *testing.T) {
	if version, err := exec.CommandContext(t.Context(), "perror", "1048").Output(); err != nil || !strings.Contains(string(version), "MariaDB") {
		t.Skip("MariaDB's perror is not installed (apt-get install mariadb-server)")
	}
	all := maps.Clone(mysqlContent)
	maps.Copy(all, mariaDBContent)
	var numbers []string
	for number := range all {
		numbers = append(numbers, strconv.Itoa(int(number)))
	}
	catalogue, _ := exec.CommandContext(t.Context(), "perror", numbers...).Output() // an unknown number is reported below
	for number, name := range all {
		if !strings.Contains(string(catalogue), fmt.Sprintf("code %d (%s)", number, name)) {
			t.Errorf("%d is not %s", number, name)
		}
	}
}
