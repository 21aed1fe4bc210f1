//go:build !linux

package localkafka

import "errors"

func awaitStopped(int) error { return errors.ErrUnsupported }
