package faultydisk

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// The descriptors that the server inherits.
const (
	imageDescriptor = 3 + iota
	contextDescriptor
)

// maxRequestBytes is the size of the kernel's largest read or write.
const maxRequestBytes = 1 << 20

// Serve is the server of one disk. It returns when the disk is unmounted, or when its input ends, as it does at any
// end of the parent. The program must then exit, which fails all requests that still wait.
func Serve() error {
	// A signal for all processes of a service must leave the parent its disks while it stops.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	if err := refuseSuspension(); err != nil {
		return err
	}
	// With this, the server does not wait for its own disk when memory is short. It needs CAP_SYS_RESOURCE.
	_, _, _ = syscall.AllThreadsSyscall6(unix.SYS_PRCTL, unix.PR_SET_IO_FLUSHER, 1, 0, 0, 0, 0)

	orders := json.NewDecoder(os.Stdin)
	var first order
	if err := orders.Decode(&first); err != nil {
		return fmt.Errorf("read the first order: %w", err)
	}
	d := newDevice(os.NewFile(imageDescriptor, "image"), first.Lying)
	server, err := connect(d)
	if err != nil {
		return err
	}
	ended := make(chan error, 2)
	go func() {
		server.Serve()
		ended <- nil
	}()
	go func() { ended <- obeyAll(d, orders) }()
	select {
	case err = <-ended:
	case err = <-d.broken:
	}
	return err
}

// obeyAll answers the first order, and carries out the others. A broken pipe is the parent's end, and no error.
func obeyAll(d *device, orders *json.Decoder) (err error) {
	answers := json.NewEncoder(os.Stdout)
	var answer Unflushed
	for err == nil {
		var next order
		if answers.Encode(answer) != nil || orders.Decode(&next) != nil {
			return nil
		}
		answer, err = d.obey(next)
	}
	return err
}

// refuseSuspension has the kernel send this process SIGCONT every second. Ctrl-Z does not reach the server, but a
// SIGSTOP for all processes of this program's name does, and would stall the disk without an end.
func refuseSuspension() error {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGCONT) // the timer of an ignored signal does not repeat
	// This is the start of struct sigevent, which has 64 bytes.
	event := struct {
		value  uintptr
		signal int32
		_      [56]byte
	}{signal: int32(syscall.SIGCONT)}
	var timer int32
	_, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_MONOTONIC, uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&timer)))
	if errno != 0 {
		return os.NewSyscallError("timer_create", errno)
	}
	second := unix.NsecToTimespec(time.Second.Nanoseconds())
	times := unix.ItimerSpec{Interval: second, Value: second}
	_, _, errno = unix.Syscall6(unix.SYS_TIMER_SETTIME, uintptr(timer), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
	if errno != 0 {
		return os.NewSyscallError("timer_settime", errno)
	}
	return nil
}

// connect creates the FUSE file system in the parent's context, which the parent then mounts.
func connect(d *device) (*fuse.Server, error) {
	defer unix.Close(contextDescriptor)
	fd, err := unix.Open(fusePath, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", fusePath, err)
	}
	err = cmp.Or(
		unix.FsconfigSetString(contextDescriptor, "fd", strconv.Itoa(fd)),
		unix.FsconfigSetString(contextDescriptor, "rootmode", strconv.FormatInt(unix.S_IFREG, 8)),
		unix.FsconfigSetString(contextDescriptor, "user_id", strconv.Itoa(os.Geteuid())),
		unix.FsconfigSetString(contextDescriptor, "group_id", strconv.Itoa(os.Getegid())),
		unix.FsconfigCreate(contextDescriptor))
	if err != nil {
		return nil, fmt.Errorf("create a FUSE file system: %w", err)
	}
	options := &fuse.MountOptions{Name: "disk", MaxWrite: maxRequestBytes, DisableXAttrs: true, DisableSplice: true}
	// For a path of this form, the library uses the descriptor, and mounts nothing.
	return fuse.NewServer(&deviceFile{fuse.NewDefaultRawFileSystem(), d}, fmt.Sprint("/dev/fd/", fd), options)
}

// deviceFile is a FUSE file system whose root is a file with the contents of a device.
type deviceFile struct {
	fuse.RawFileSystem
	device *device
}

func (f *deviceFile) GetAttr(_ <-chan struct{}, _ *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	out.Attr = fuse.Attr{Ino: fuse.FUSE_ROOT_ID, Size: diskBytes, Mode: unix.S_IFREG | 0o600, Nlink: 1}
	out.SetTimeout(time.Hour)
	return fuse.OK
}

func (f *deviceFile) Open(_ <-chan struct{}, _ *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	out.OpenFlags = fuse.FOPEN_DIRECT_IO // the kernel must not cache the file, or it would hide the faults
	return fuse.OK
}

func (f *deviceFile) Read(_ <-chan struct{}, in *fuse.ReadIn, buffer []byte) (fuse.ReadResult, fuse.Status) {
	data := buffer[:in.Size]
	if f.device.read(data, int64(in.Offset)) != nil {
		return nil, fuse.EIO
	}
	return fuse.ReadResultData(data), fuse.OK
}

func (f *deviceFile) Write(_ <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	if f.device.write(data, int64(in.Offset)) != nil {
		return 0, fuse.EIO
	}
	return uint32(len(data)), fuse.OK
}

func (f *deviceFile) Fsync(<-chan struct{}, *fuse.FsyncIn) fuse.Status {
	if f.device.flush() != nil {
		return fuse.EIO
	}
	return fuse.OK
}
