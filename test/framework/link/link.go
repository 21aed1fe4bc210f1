// Package link simulates the network between two sites of a local cluster.
package link

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework/localtest"
)

// Link is a simulated network link between the host and a network namespace. Some nodes of a cluster run in the
// namespace, "behind" the link. This process forwards all packets between two TUN devices, and can delay or drop them.
// All other nodes run on the host side, so they can still reach each other when the link is cut.
type Link struct {
	// Nodes lists the nodes behind the link. This is usually one broker or one site.
	Nodes []int32

	namespace string // network namespace
	near      string // the interface on the host
	far       string // the interface in the namespace
	nearAddr  string
	farAddr   string
	ends      []*os.File

	// brokerPorts is the set of client ports of the brokers in the namespace. controllerPorts is the set of ports of all
	// controllers and of ZooKeeper. All of these ports are outside the ephemeral range, so they identify the server side
	// of a connection.
	brokerPorts     sync.Map
	controllerPorts sync.Map

	cut   atomic.Int64 // a Cut
	delay atomic.Int64 // one-way latency in nanoseconds
	rate  atomic.Int64 // bits per second towards the namespace, 0 for no limit

	delivered atomic.Int64 // bytes in both directions
}

// Cut is a bit set that selects which kinds of connections across the link are blocked. See [Link.SetCut].
type Cut int

// The kinds of connections that can be cut. Connections between nodes on the same side of the link are never affected.
const (
	// CutInbound blocks connections from brokers and clients to linked brokers. See also [Link.DialLocally].
	CutInbound Cut = 1 << iota
	// CutOutbound blocks connections from linked nodes to the other brokers.
	CutOutbound
	// CutControllers blocks connections to controllers and to ZooKeeper, in either direction.
	CutControllers
	// ResetFetchers resets the connections of replica fetchers to linked brokers. Clients are not affected.
	ResetFetchers

	CutNothing Cut = 0
	CutAll         = CutInbound | CutOutbound | CutControllers
)

// To returns a link for [localtest.Spec.Network], with the given nodes behind it. Without nodes, it returns nil.
func To(nodes ...int32) localtest.Network {
	if len(nodes) == 0 {
		return nil
	}
	return &Link{Nodes: nodes}
}

// Of returns the link of a cluster. If it has none, the result is nil, and only [Link.DialLocally] succeeds.
func Of(c *localtest.Cluster) *Link {
	l, _ := c.Spec.Network.(*Link)
	return l
}

// Available returns nil if this machine supports links, which require root, ip(8) and /dev/net/tun.
func Available() error {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	var l Link
	if err := l.Open(); err != nil {
		return err
	}
	return l.Close()
}

// Open creates the namespace and the interfaces.
func (l *Link) Open() error {
	// A random name and subnet keep the links of concurrent clusters apart.
	n := rand.IntN(1 << 14)
	id := fmt.Sprintf("%x-%x", os.Getpid(), n)
	subnet := fmt.Sprintf("10.%d.%d", 192+n>>8, n&0xff)
	l.namespace, l.near, l.far = "lab-"+id, "ln"+id, "lf"+id
	l.nearAddr, l.farAddr = subnet+".1", subnet+".2"
	for _, name := range []string{l.near, l.far} {
		end, err := openTUN(name)
		if err != nil {
			return errors.Join(err, l.closeEnds())
		}
		l.ends = append(l.ends, end)
	}
	if err := ip("netns add " + l.namespace); err != nil {
		return errors.Join(err, l.closeEnds())
	}
	for _, args := range []string{
		"link set " + l.far + " netns " + l.namespace,
		"addr add " + l.nearAddr + "/30 dev " + l.near,
		"link set " + l.near + " up",
		"-n " + l.namespace + " addr add " + l.farAddr + "/30 dev " + l.far,
		"-n " + l.namespace + " link set lo up",
		"-n " + l.namespace + " link set " + l.far + " up",
	} {
		if err := ip(args); err != nil {
			return errors.Join(err, l.Close())
		}
	}
	unlimited := new(atomic.Int64)
	go l.forward(l.ends[0], l.ends[1], &l.rate)
	go l.forward(l.ends[1], l.ends[0], unlimited)
	return nil
}

// packet is an IP packet that is waiting to be delivered at the time due.
type packet struct {
	data []byte
	due  time.Time
}

// maxQueueDelay bounds queueing on a rate-limited link. Excess packets are tail-dropped.
const maxQueueDelay = 400 * time.Millisecond

// forward relays packets in one direction until from is closed.
func (l *Link) forward(from io.ReadWriter, to io.Writer, rate *atomic.Int64) {
	inFlight := make(chan packet, 1<<16)
	defer close(inFlight)
	go func() {
		for p := range inFlight {
			time.Sleep(time.Until(p.due))
			// Write errors are ignored, because they are equivalent to packet loss.
			switch {
			case !l.passes(p.data):
			case l.drops(ResetFetchers) && l.kindOf(p.data) == CutInbound && isFromFetcher(p.data):
				_, _ = from.Write(resetFor(p.data))
			default:
				l.delivered.Add(int64(len(p.data)))
				_, _ = to.Write(p.data)
			}
		}
	}()
	free := time.Now() // when the queue drains
	for {
		buf := make([]byte, 1500)
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		now := time.Now()
		if free.Before(now) {
			free = now
		}
		if free.Sub(now) > maxQueueDelay {
			continue
		}
		if bits := rate.Load(); bits > 0 {
			free = free.Add(time.Duration(n) * 8 * time.Second / time.Duration(bits))
		}
		inFlight <- packet{data: buf[:n], due: free.Add(time.Duration(l.delay.Load()))}
	}
}

// passes reports whether the link delivers an IP packet now.
func (l *Link) passes(packet []byte) bool { return !l.drops(l.kindOf(packet)) }

func (l *Link) drops(kind Cut) bool { return Cut(l.cut.Load())&kind != 0 }

// kindOf classifies an IP packet by the port on which its connection was accepted.
func (l *Link) kindOf(packet []byte) Cut {
	// Skip the IPv4 header, whose length is given in 32-bit words (RFC 791). The TCP header begins with the two ports.
	tcp := packet[min(len(packet), 4*int(packet[0]&0xf)):]
	if len(tcp) < 4 {
		return CutAll
	}
	for _, field := range [][]byte{tcp, tcp[2:]} {
		port := int(binary.BigEndian.Uint16(field))
		if _, found := l.controllerPorts.Load(port); found {
			return CutControllers
		}
		if _, found := l.brokerPorts.Load(port); found {
			return CutInbound
		}
	}
	return CutOutbound
}

// Attach implements [localtest.Network].
func (l *Link) Attach(n *localkafka.Node) (host string, prefix []string) {
	behind := slices.Contains(l.Nodes, n.ID)
	switch {
	case !n.IsBroker():
		l.controllerPorts.Store(n.Port, true)
	case behind:
		l.brokerPorts.Store(n.Port, true)
	}
	if n.QuorumPort != 0 {
		l.controllerPorts.Store(n.QuorumPort, true)
	}
	if behind {
		return l.farAddr, l.execPrefix()
	}
	return l.nearAddr, nil
}

// IsCutOff reports whether this process cannot connect to a broker, because of [Link.SetCut].
func (l *Link) IsCutOff(broker int32) bool {
	return slices.Contains(l.Nodes, broker) && l.drops(CutInbound)
}

func (l *Link) execPrefix() []string { return []string{"ip", "netns", "exec", l.namespace} }

// Close deletes the namespace and interfaces.
func (l *Link) Close() error { return errors.Join(ip("netns delete "+l.namespace), l.closeEnds()) }

// closeEnds closes the interfaces, which deletes them.
func (l *Link) closeEnds() error {
	var errs []error
	for _, end := range l.ends {
		errs = append(errs, end.Close())
	}
	l.ends = nil
	return errors.Join(errs...)
}

func ip(args string) error {
	if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", args, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// SetCut blocks the given kinds of connections across the link, and restores all other kinds. Packets are dropped
// silently, without an ICMP error. Only [ResetFetchers] sends a TCP reset.
func (l *Link) SetCut(cut Cut) error {
	return l.ifPresent(func() { l.cut.Store(int64(cut)) })
}

// DialLocally connects to a node from the node's side of the link, so [Link.SetCut] does not affect the connection.
func (l *Link) DialLocally(ctx context.Context, network, addr string) (net.Conn, error) {
	if l != nil && strings.HasPrefix(addr, l.farAddr+":") {
		return dialInNamespace(ctx, "/var/run/netns/"+l.namespace, network, addr)
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// SetBandwidth limits the bandwidth toward the nodes behind the link, in bits per second. Zero removes the limit.
func (l *Link) SetBandwidth(bits int) error {
	return l.ifPresent(func() { l.rate.Store(int64(bits)) })
}

// SetLatency sets the one-way latency across the link.
func (l *Link) SetLatency(d time.Duration) error {
	return l.ifPresent(func() { l.delay.Store(int64(d)) })
}

// Bytes returns the size of all IP packets that have crossed the link, in both directions.
func (l *Link) Bytes() (bytes int64, err error) {
	err = l.ifPresent(func() { bytes = l.delivered.Load() })
	return bytes, err
}

func (l *Link) ifPresent(do func()) error {
	if l == nil {
		return errors.New("no node of this cluster is behind a link")
	}
	do()
	return nil
}
