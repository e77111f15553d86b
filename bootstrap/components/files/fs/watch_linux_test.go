package fs_test

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// A tree with more folders than the system watches is reported once, by the name of the limit: its own word is that no space
// is left on the device.
func TestWatchesRunOut(t *testing.T) {
	const limit = "/proc/sys/user/max_inotify_watches"
	if os.Getenv("FOLDER_TEST_FEW_WATCHES") == "" {
		// The limit is that of a user namespace, so this test runs in one of its own.
		command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestWatchesRunOut$", "-test.v")
		command.Env = append(os.Environ(), "FOLDER_TEST_FEW_WATCHES=1")
		command.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER,
			UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Geteuid(), Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getegid(), Size: 1}},
		}
		output, err := command.CombinedOutput()
		if command.Process == nil {
			t.Skip("no user namespaces here: ", err)
		}
		if err != nil {
			t.Errorf("%v\n%s", err, output)
		}
		return
	}
	if err := os.WriteFile(limit, []byte("5"), 0); err != nil {
		t.Skip(err)
	}
	dir, out := t.TempDir(), &log{}
	for i := range 20 {
		must(t, os.Mkdir(join(dir, fmt.Sprint(i)), 0o755))
	}
	config := consumerConfig(dir)
	config.Recursive, config.Watch, config.Logger = true, true, out.logger()
	consumer := openConsumer(t, config)
	write(t, join(dir, "19", "a"), "found by the poll")
	if got := content(t, receive(t, consumer)); got != "found by the poll" {
		t.Errorf("got %q", got)
	}
	if n, named := out.count("found by the poll"), out.count("fs.inotify.max_user_watches"); n != 1 || named != 1 {
		t.Errorf("reported %d times, %d with the limit's name", n, named)
	}
}
