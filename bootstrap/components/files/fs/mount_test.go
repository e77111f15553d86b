package fs

import "testing"

func TestMountsOfASandboxDoNotCount(t *testing.T) {
	const table = `1 0 8:1 /@ / ro
2 1 8:1 /@/srv/new\040orders /srv/new\040orders rw
3 1 0:50 / /share rw
4 3 0:50 / /share rw
5 4 0:50 /in /share/in rw
6 1 8:1 /@/home/bank /bank rw
7 1 8:1 /@/data /data rw
`
	for dir, want := range map[string]bool{"/srv/new orders": true, "/share": false, "/share/in": true, "/bank": false, "/data": true} {
		if isBoundToItself(dir, table) != want || isBoundToItself(dir, "") {
			t.Errorf("%s: want %v, and false without a table", dir, want)
		}
	}
}
