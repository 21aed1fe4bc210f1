package host_test

import (
	"io/fs"
	"syscall"
	"time"
)

func ids(info fs.FileInfo) (uid, gid int) {
	s := info.Sys().(*syscall.Stat_t)
	return int(s.Uid), int(s.Gid)
}

// repackTime is a timestamp that differs from the fixture's.
var repackTime = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
