package cputime

import (
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Process is what this program has used.
func Process() time.Duration {
	var created, exited, kernel, user windows.Filetime
	_ = windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user) // the handle is always valid
	return duration(kernel) + duration(user)
}

var getThreadTimes = windows.NewLazySystemDLL("kernel32.dll").NewProc("GetThreadTimes")

// Thread is what the calling thread has used. It advances in ticks of about 16 ms.
func Thread() (time.Duration, error) {
	var created, exited, kernel, user windows.Filetime
	ok, _, err := getThreadTimes.Call(uintptr(windows.CurrentThread()), uintptr(unsafe.Pointer(&created)),
		uintptr(unsafe.Pointer(&exited)), uintptr(unsafe.Pointer(&kernel)), uintptr(unsafe.Pointer(&user)))
	if ok == 0 {
		return 0, err
	}
	return duration(kernel) + duration(user), nil
}

// duration does not use Filetime.Nanoseconds, which takes the value for a date.
func duration(t windows.Filetime) time.Duration {
	return time.Duration(int64(t.HighDateTime)<<32|int64(t.LowDateTime)) * 100 * time.Nanosecond
}
