package faultydisk

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprise-mq/reprise/cmd/internal/launch"
)

const (
	fusePath        = "/dev/fuse"
	loopControlPath = "/dev/loop-control"
	// These bound the race with other programs for a free loop device.
	loopTries = 100
	loopPause = 10 * time.Millisecond
	// features are those of ext4 on every disk, whatever the machine's defaults. Checksums of metadata are left out:
	// they cover several sectors, so after a torn write the kernel may refuse to mount without fsck.
	features = "none,has_journal,extent,flex_bg,uninit_bg,sparse_super,filetype,dir_index,dir_nlink,large_file,huge_file"
)

// checkMachine finds the usual obstacles, before anything is made.
func checkMachine() error {
	if os.Geteuid() != 0 {
		return errors.New("they need root")
	}
	for _, path := range []string{fusePath, loopControlPath} {
		// The device is not opened, because only the server may have /dev/fuse open.
		if err := unix.Access(path, unix.R_OK|unix.W_OK); err != nil {
			return fmt.Errorf("they need %s: %w", path, err)
		}
	}
	return nil
}

// format makes an empty file system on an image that is all zeros.
func format(image *os.File) error {
	program, err := exec.LookPath("mkfs.ext4")
	if err != nil {
		program, err = exec.LookPath("/sbin/mkfs.ext4") // the PATH of su and cron may lack this folder
	}
	if err != nil {
		return errors.New("they need mkfs.ext4, of the package e2fsprogs")
	}
	command := exec.Command(program, "-q", "-F", "-O", features, "-b", "4096", "-i", "65536", "-m", "0", "-J", "size=16",
		"-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard")
	command.Args = append(command.Args, inherit(command, image))
	var output bytes.Buffer
	command.Stdout = &output
	command.Stderr = &output
	if err := launch.StartInGroup(command, 0); err != nil {
		return err
	}
	if err := command.Wait(); err != nil {
		return fmt.Errorf("mkfs.ext4: %w: %s", err, strings.Join(strings.Fields(output.String()), " "))
	}
	return nil
}

// mount starts a server for an image, and returns it with the root of the image's file system.
func mount(image *os.File, config Config) (*server, *os.File, error) {
	context, err := openContext("fuse")
	if err != nil {
		return nil, nil, err
	}
	defer context.Close()
	// This path names the running program even if its file has been replaced.
	command := exec.Command("/proc/self/exe", ServerCommand)
	command.Args[0] = os.Args[0]
	command.ExtraFiles = []*os.File{image, context}
	// A session of its own keeps the signals of the terminal and of the process group from the server.
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	s, err := startServer(command, config.Log)
	if err != nil {
		return nil, nil, err
	}
	if _, err := s.ask(order{Action: begin, Lying: config.Lying}); err != nil {
		return nil, nil, err
	}
	root, err := mountLayers(context)
	if err != nil {
		return nil, nil, cmp.Or(s.end(0), err)
	}
	return s, root, nil
}

// mountLayers mounts FUSE, and ext4 above it. It closes each lower layer, so that only the next one holds it.
func mountLayers(fuseContext *os.File) (root *os.File, err error) {
	fuseRoot, err := mountDetached(fuseContext)
	if err != nil {
		return nil, err
	}
	defer fuseRoot.Close()
	// os.OpenFile would register the file with Go's poller, which then asks the server about it.
	file, err := unix.Open(descriptorPath(int(fuseRoot.Fd())), unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open the FUSE file: %w", err)
	}
	defer unix.Close(file)
	loop, err := attachLoop(file)
	if err != nil {
		return nil, fmt.Errorf("attach a loop device: %w", err)
	}
	// While the device is open, it stays ours, so its name cannot lead to somebody else's file system.
	defer loop.Close()
	context, err := openContext("ext4")
	if err != nil {
		return nil, err
	}
	defer context.Close()
	fd := int(context.Fd())
	err = cmp.Or(
		unix.FsconfigSetString(fd, "source", loop.Name()),
		unix.FsconfigSetString(fd, "errors", "remount-ro"),
		unix.FsconfigSetFlag(fd, "noinit_itable")) // the image has zeros there already
	if err == nil {
		err = unix.FsconfigCreate(fd)
	}
	if err != nil {
		return nil, fmt.Errorf("mount ext4: %w", err)
	}
	return mountDetached(context)
}

// openContext begins a mount of the given type.
func openContext(fileSystem string) (*os.File, error) {
	fd, err := unix.Fsopen(fileSystem, unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("the kernel refuses to mount %s: %w", fileSystem, err)
	}
	return os.NewFile(uintptr(fd), fileSystem), nil
}

// mountDetached returns the root of a mount that is in no directory tree.
func mountDetached(context *os.File) (*os.File, error) {
	fd, err := unix.Fsmount(int(context.Fd()), unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_NODEV|unix.MOUNT_ATTR_NOSUID)
	if err != nil {
		return nil, fmt.Errorf("the kernel refuses to mount %s: %w", context.Name(), err)
	}
	return os.NewFile(uintptr(fd), context.Name()), nil
}

// attachLoop returns a loop device for a file. The kernel detaches the device when its last user has gone.
func attachLoop(file int) (*os.File, error) {
	control, err := os.OpenFile(loopControlPath, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	config := unix.LoopConfig{Fd: uint32(file), Size: sectorBytes}
	config.Info.Flags = unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_DIRECT_IO
	for range loopTries {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, err
		}
		loop, err := os.OpenFile(fmt.Sprint("/dev/loop", number), os.O_RDWR, 0)
		if errors.Is(err, unix.ENXIO) {
			continue // another program has used the device, and the kernel is detaching it
		}
		if err != nil {
			return nil, err
		}
		// One call sets the file and the flags, so a kill cannot leave a device that stays attached.
		err = unix.IoctlLoopConfigure(int(loop.Fd()), &config)
		if err == nil {
			return loop, nil
		}
		_ = loop.Close()
		if !errors.Is(err, unix.EBUSY) {
			return nil, err
		}
		time.Sleep(loopPause)
	}
	return nil, fmt.Errorf("other programs took the free one %d times", loopTries)
}
