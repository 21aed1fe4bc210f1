//go:build !linux

package framework

import (
	"errors"

	"observer-patch/internal/localkafka"
)

// IsolateCPU requires Linux.
func IsolateCPU(*localkafka.Cluster, ...int32) error { return errors.ErrUnsupported }
