//go:build !linux

package framework

import (
	"errors"

	"observer-patch/test/framework/localtest"
)

// IsolateCPU requires Linux.
func IsolateCPU(*localtest.Cluster, ...int32) error { return errors.ErrUnsupported }
