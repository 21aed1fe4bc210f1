package fakekafka

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxRequestBytes is socket.request.max.bytes.
const maxRequestBytes = 100 << 20

// Listen serves each broker on a loopback port until ctx is canceled, and returns the comma-separated addresses in the
// order of the broker IDs. If the model returns a network error for a request, the server closes the connection.
func (c *Cluster) Listen(ctx context.Context) (bootstrap string, err error) {
	defer c.lock()()
	var addresses []string
	for _, b := range c.brokers {
		listener, err := net.Listen("tcp", host+":0")
		if err != nil {
			return "", fmt.Errorf("broker %d: %w", b.id, err)
		}
		context.AfterFunc(ctx, func() { listener.Close() })
		b.port = int32(listener.Addr().(*net.TCPAddr).Port)
		addresses = append(addresses, listener.Addr().String())
		go func() {
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				go c.serveConnection(ctx, b.id, conn)
			}
		}()
	}
	return strings.Join(addresses, ","), nil
}

// Bootstrap returns the address of the bootstrap broker (see [Cluster.SetBootstrap]), or of broker 1 if no broker is
// reachable. Call [Cluster.Listen] first. Unlike in a real cluster, the port of a stopped broker still accepts
// connections.
func (c *Cluster) Bootstrap() string {
	defer c.lock()()
	return fmt.Sprintf("%s:%d", host, c.broker(max(1, c.anyBroker())).port)
}

func (c *Cluster) serveConnection(ctx context.Context, broker int32, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	for {
		req, correlation, err := readRequest(conn)
		if err != nil {
			return
		}
		resp, err := requestor{cluster: c, broker: broker, connected: true}.Request(ctx, req)
		if err != nil {
			return
		}
		versions, negotiating := resp.(*kmsg.ApiVersionsResponse)
		if negotiating && req.GetVersion() > versions.Version { // KIP-511
			resp = &kmsg.ApiVersionsResponse{
				ErrorCode: kerr.UnsupportedVersion.Code,
				ApiKeys:   []kmsg.ApiVersionsResponseApiKey{{ApiKey: req.Key(), MaxVersion: versions.Version}},
			}
		} else {
			resp.SetVersion(req.GetVersion())
		}
		frame := kbin.AppendInt32(make([]byte, 4), correlation)
		if resp.IsFlexible() && !negotiating {
			frame = append(frame, 0) // no tagged fields
		}
		frame = resp.AppendTo(frame)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		if _, err := conn.Write(frame); err != nil {
			return
		}
	}
}

func readRequest(in io.Reader) (req kmsg.Request, correlation int32, err error) {
	var size uint32
	if err := binary.Read(in, binary.BigEndian, &size); err != nil {
		return nil, 0, err
	}
	if size > maxRequestBytes {
		return nil, 0, kerr.InvalidRequest
	}
	r := kbin.Reader{Src: make([]byte, size)}
	if _, err := io.ReadFull(in, r.Src); err != nil {
		return nil, 0, err
	}
	req = kmsg.RequestForKey(r.Int16())
	if req == nil {
		return nil, 0, kerr.InvalidRequest
	}
	req.SetVersion(r.Int16())
	correlation = r.Int32()
	r.NullableString() // the client id
	if req.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	return req, correlation, req.ReadFrom(r.Src)
}
