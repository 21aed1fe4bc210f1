//go:build !linux

package localkafka

import (
	"context"
	"errors"
	"net"
	"os"
)

// dropDACOverride always fails: without a parent-death signal, a crashed lab would leak its children.
func dropDACOverride() error { return errors.New("the lab needs Linux") }

func awaitStopped(int) error { return errors.ErrUnsupported }

func openTUN(string) (*os.File, error) { return nil, errors.New("links between brokers need Linux") }

func dialInNamespace(context.Context, string, string, string) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

// IsolateCPU requires Linux.
func (*Cluster) IsolateCPU(...int32) error { return errors.ErrUnsupported }
