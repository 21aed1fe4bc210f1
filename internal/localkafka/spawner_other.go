//go:build !linux

package localkafka

import (
	"context"
	"errors"
	"net"
	"os"
)

// dropDACOverride always fails, which prevents a cluster from starting. Only on Linux are the nodes killed
// automatically when this process crashes.
func dropDACOverride() error { return errors.New("local clusters need Linux") }

func awaitStopped(int) error { return errors.ErrUnsupported }

func openTUN(string) (*os.File, error) { return nil, errors.New("links between brokers need Linux") }

func dialInNamespace(context.Context, string, string, string) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}
