package localkafka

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
)

// link is a simulated network link between the host and a network namespace. The nodes in Spec.Linked run in the
// namespace, "behind" the link. This process forwards all packets between two TUN devices, and can delay or drop them.
// All other nodes run on the host side, so they can still reach each other when the link is cut.
type link struct {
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

// Cut is a bit set that selects which kinds of connections across the link are blocked. See [Cluster.SetCut].
type Cut int

// The kinds of connections that can be cut. Connections between nodes on the same side of the link are never affected.
const (
	// CutInbound blocks connections from brokers and clients to linked brokers. See also [Cluster.DialLocally].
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

// CanLink returns nil if this machine supports Spec.Linked, which requires root, ip(8) and /dev/net/tun.
func CanLink() error {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	l, err := newLink()
	if err != nil {
		return err
	}
	return l.remove()
}

func newLink() (*link, error) {
	// A random name and subnet keep the links of concurrent clusters apart.
	n := rand.IntN(1 << 14)
	id := fmt.Sprintf("%x-%x", os.Getpid(), n)
	subnet := fmt.Sprintf("10.%d.%d", 192+n>>8, n&0xff)
	l := &link{
		namespace: "lab-" + id,
		near:      "ln" + id,
		far:       "lf" + id,
		nearAddr:  subnet + ".1",
		farAddr:   subnet + ".2",
	}
	for _, name := range []string{l.near, l.far} {
		end, err := openTUN(name)
		if err != nil {
			return nil, errors.Join(err, l.closeEnds())
		}
		l.ends = append(l.ends, end)
	}
	if err := ip("netns add " + l.namespace); err != nil {
		return nil, errors.Join(err, l.closeEnds())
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
			return nil, errors.Join(err, l.remove())
		}
	}
	unlimited := new(atomic.Int64)
	go l.forward(l.ends[0], l.ends[1], &l.rate)
	go l.forward(l.ends[1], l.ends[0], unlimited)
	return l, nil
}

// packet is an IP packet that is waiting to be delivered at the time due.
type packet struct {
	data []byte
	due  time.Time
}

// maxQueueDelay bounds queueing on a rate-limited link. Excess packets are tail-dropped.
const maxQueueDelay = 400 * time.Millisecond

// forward relays packets in one direction until from is closed.
func (l *link) forward(from io.ReadWriter, to io.Writer, rate *atomic.Int64) {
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
func (l *link) passes(packet []byte) bool { return !l.drops(l.kindOf(packet)) }

func (l *link) drops(kind Cut) bool { return Cut(l.cut.Load())&kind != 0 }

// kindOf classifies an IP packet by the port on which its connection was accepted.
func (l *link) kindOf(packet []byte) Cut {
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

// attach assigns a node's address and, if the node is behind the link, its network namespace. The node's ports must
// already be reserved.
func (l *link) attach(n *Node, behind bool) {
	n.host = l.nearAddr
	if behind {
		n.host = l.farAddr
		n.prefix = l.execPrefix()
		n.link = l
	}
	switch {
	case !n.IsBroker():
		l.controllerPorts.Store(n.Port, true)
	case behind:
		l.brokerPorts.Store(n.Port, true)
	}
	if n.role == roleCombined {
		l.controllerPorts.Store(n.quorumPort, true)
	}
}

// isCutOff reports whether this process cannot connect to the broker, because of [Cluster.SetCut].
func (n *Node) isCutOff() bool { return n.link != nil && n.link.drops(CutInbound) }

func (l *link) execPrefix() []string { return []string{"ip", "netns", "exec", l.namespace} }

// remove deletes the namespace and interfaces.
func (l *link) remove() error { return errors.Join(ip("netns delete "+l.namespace), l.closeEnds()) }

// closeEnds closes the interfaces, which deletes them.
func (l *link) closeEnds() error {
	var errs []error
	for _, end := range l.ends {
		errs = append(errs, end.Close())
	}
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
func (c *Cluster) SetCut(cut Cut) error {
	return c.onLink(func(l *link) { l.cut.Store(int64(cut)) })
}

// DialLocally connects to a node from the node's side of the link, so [Cluster.SetCut] does not affect the connection.
func (c *Cluster) DialLocally(ctx context.Context, network, addr string) (net.Conn, error) {
	if c.link != nil && strings.HasPrefix(addr, c.link.farAddr+":") {
		return dialInNamespace(ctx, "/var/run/netns/"+c.link.namespace, network, addr)
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// Beside returns a command line that runs on the same side of the link as a node.
func (n *Node) Beside(command ...string) []string { return slices.Concat(n.prefix, command) }

// SetBandwidth limits the bandwidth toward Spec.Linked, in bits per second. Zero removes the limit.
func (c *Cluster) SetBandwidth(bits int) error {
	return c.onLink(func(l *link) { l.rate.Store(int64(bits)) })
}

// SetLatency sets the one-way latency between Spec.Linked and all other nodes.
func (c *Cluster) SetLatency(d time.Duration) error {
	return c.onLink(func(l *link) { l.delay.Store(int64(d)) })
}

// LinkBytes returns the size of all IP packets that have crossed the link of Spec.Linked, in both directions.
func (c *Cluster) LinkBytes() (bytes int64, err error) {
	err = c.onLink(func(l *link) { bytes = l.delivered.Load() })
	return bytes, err
}

func (c *Cluster) onLink(do func(*link)) error {
	if c.link == nil {
		return errors.New("no node of this cluster is behind a link")
	}
	do(c.link)
	return nil
}
