//go:build !linux

package link

import (
	"context"
	"errors"
	"net"
	"os"
)

func openTUN(string) (*os.File, error) { return nil, errors.New("links between brokers need Linux") }

func dialInNamespace(context.Context, string, string, string) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}
