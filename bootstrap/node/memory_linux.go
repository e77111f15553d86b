package node

import (
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// systemMemory returns the lowest limit that the system puts on the memory of this process.
func systemMemory() (lowest memoryLimit) {
	root := os.DirFS("/")
	limits := []memoryLimit{
		{kilobytes(root, "proc/meminfo", "MemTotal:"), "the machine's memory"},
		{cgroupMemory(root), "the limit of the cgroup"},
		{resourceLimit(unix.RLIMIT_DATA), "RLIMIT_DATA"},
	}
	if space := resourceLimit(unix.RLIMIT_AS); space > 0 { // Go reserves much address space at its start
		limits = append(limits, memoryLimit{max(space-kilobytes(root, "proc/self/status", "VmSize:"), 64<<20), "the free part of RLIMIT_AS"})
	}
	for _, limit := range limits {
		if limit.bytes > 0 && (lowest.bytes == 0 || limit.bytes < lowest.bytes) {
			lowest = limit
		}
	}
	return lowest
}

// resourceLimit returns 0 if there is no limit.
func resourceLimit(resource int) int64 {
	var limit unix.Rlimit
	if unix.Getrlimit(resource, &limit) != nil || limit.Cur > math.MaxInt64 {
		return 0
	}
	return int64(limit.Cur)
}

// kilobytes returns the value of a line such as "MemTotal: 2048 kB" in bytes; 0 if there is none.
func kilobytes(root fs.FS, file, label string) int64 {
	for _, fields := range readFields(root, file) {
		if len(fields) == 3 && fields[0] == label {
			n, _ := strconv.ParseInt(fields[1], 10, 64)
			return n << 10
		}
	}
	return 0
}

// readFields returns the words of each line of a file; nil if it cannot be read.
func readFields(root fs.FS, file string) (lines [][]string) {
	text, _ := fs.ReadFile(root, strings.TrimPrefix(file, "/"))
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.Fields(line))
	}
	return lines
}

// cgroupMemory returns the lowest memory limit of this process's cgroup and its ancestors, in version 1 or 2; 0 if there is none.
func cgroupMemory(root fs.FS) int64 {
	var limits []int64
	memberships, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(memberships)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // hierarchy, controllers, path
		switch {
		case len(fields) < 3:
		case fields[1] == "":
			limits = append(limits, cgroupLimits(root, "cgroup2", fields[2], "memory.max", "memory.high")...)
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			limits = append(limits, cgroupLimits(root, "cgroup", fields[2], "memory.limit_in_bytes")...)
		}
	}
	if len(limits) == 0 {
		return 0
	}
	return slices.Min(limits)
}

// cgroupLimits returns the numbers in these files of a cgroup and its ancestors, in all mounts of a file system type.
func cgroupLimits(root fs.FS, fileSystem, group string, files ...string) (limits []int64) {
	for _, mount := range readFields(root, "proc/self/mountinfo") {
		separator := slices.Index(mount, "-")
		if separator < 5 || separator+1 >= len(mount) || mount[separator+1] != fileSystem {
			continue
		}
		// A container may have only its own cgroup mounted, while its membership shows the whole path.
		mounted, mountPoint := mount[3], mount[4]
		for dir := path.Join("/", strings.TrimPrefix(group, mounted)); ; dir = path.Dir(dir) {
			for _, file := range files {
				text, _ := fs.ReadFile(root, strings.TrimPrefix(path.Join(mountPoint, dir, file), "/"))
				if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 { // "max" is no limit
					limits = append(limits, n)
				}
			}
			if dir == "/" {
				break
			}
		}
	}
	return limits
}
