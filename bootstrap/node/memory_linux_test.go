package node

import (
	"testing"
	"testing/fstest"
)

func TestCgroupMemory(t *testing.T) {
	const version2 = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no cgroups": {nil, 0},
		"version 2 in a container": {map[string]string{
			"proc/self/cgroup": "0::/\n", "proc/self/mountinfo": version2, "sys/fs/cgroup/memory.max": "1073741824\n", "sys/fs/cgroup/memory.high": "max\n",
		}, 1 << 30},
		"version 2 without a limit": {map[string]string{
			"proc/self/cgroup": "0::/\n", "proc/self/mountinfo": version2, "sys/fs/cgroup/memory.max": "max\n",
		}, 0},
		"version 2 with a limit on the slice": {map[string]string{
			"proc/self/cgroup": "0::/a.slice/b.service\n", "proc/self/mountinfo": version2,
			"sys/fs/cgroup/a.slice/b.service/memory.max": "9000\n", "sys/fs/cgroup/a.slice/memory.high": "7000\n", "sys/fs/cgroup/other/memory.max": "1\n",
		}, 7000},
		"version 1 in a container": {map[string]string{
			"proc/self/cgroup":    "5:cpu:/other\n4:memory:/docker/abc\n0::/\n",
			"proc/self/mountinfo": "40 30 0:35 /docker/abc /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n",

			"sys/fs/cgroup/memory/memory.limit_in_bytes": "536870912\n",
		}, 512 << 20},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cgroupMemory(root); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
	if found := systemMemory(); found.bytes < 64<<20 {
		t.Errorf("the memory of this system is %+v", found)
	}
}
