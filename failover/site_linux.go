package failover

import (
	"fmt"
	"hash/fnv"
	"os"
	"syscall"
)

// SiteOf identifies a data folder on the running kernel, for Config.Site. A copy of the folder has another inode, and a clone of the machine
// another boot id. The result is 0 if either cannot be read.
func SiteOf(folder string) uint64 {
	kernel, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	var stat syscall.Stat_t
	if err != nil || syscall.Stat(folder, &stat) != nil {
		return 0
	}
	sum := fnv.New64a()
	_, _ = sum.Write(fmt.Appendf(kernel, "%d %d", stat.Dev, stat.Ino)) // A hash never fails.
	return sum.Sum64()
}
