//go:build !linux

package localkafka

import "errors"

// dropDACOverride always fails, which prevents a cluster from starting. Only on Linux are the nodes killed
// automatically when this process crashes.
func dropDACOverride() error { return errors.New("local clusters need Linux") }

func awaitStopped(int) error { return errors.ErrUnsupported }
