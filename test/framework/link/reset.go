package link

import (
	"encoding/binary"
	"regexp"
	"slices"
)

// fetcherClientID matches the client ID in the request header of a replica fetcher. Brokers and clients share one IP
// address, so the client ID is the only way to distinguish their packets.
var fetcherClientID = regexp.MustCompile(`broker-\d+-fetcher-\d`)

func isFromFetcher(packet []byte) bool { return fetcherClientID.Match(packet) }

// resetFor builds the IPv4 packet with a TCP reset that a firewall would send to reject packet (RFC 791, RFC 9293).
func resetFor(packet []byte) []byte {
	const (
		headerBytes = 20
		protocolTCP = 6
		flagRST     = 0x04
	)
	segment := packet[4*int(packet[0]&0xf):]
	addresses := slices.Concat(packet[16:20], packet[12:16])

	tcp := make([]byte, headerBytes)
	copy(tcp, slices.Concat(segment[2:4], segment[0:2])) // the ports
	copy(tcp[4:], segment[8:12])                         // the sequence number that the sender expects
	tcp[12] = headerBytes / 4 << 4
	tcp[13] = flagRST
	pseudoHeader := slices.Concat(addresses, []byte{0, protocolTCP, 0, headerBytes})
	binary.BigEndian.PutUint16(tcp[16:], internetChecksum(slices.Concat(pseudoHeader, tcp)))

	header := slices.Concat([]byte{0x45, 0, 0, 2 * headerBytes, 0, 0, 0, 0, 64, protocolTCP, 0, 0}, addresses)
	binary.BigEndian.PutUint16(header[10:], internetChecksum(header))
	return slices.Concat(header, tcp)
}

// internetChecksum computes the checksum defined in RFC 1071. The length of data must be even.
func internetChecksum(data []byte) uint16 {
	var sum uint32
	for word := range slices.Chunk(data, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
