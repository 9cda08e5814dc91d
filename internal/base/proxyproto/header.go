package proxyproto

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"strings"
)

const (
	textSignature   = "PROXY "                 // begins a header of version 1
	binarySignature = "\r\n\r\n\x00\r\nQUIT\n" // begins a header of version 2

	// maxTextBytes limits a header of version 1, including its line ending.
	maxTextBytes = 107

	// The byte after the signature of version 2 holds the version and the command.
	commandLocal, commandProxy = 0x20, 0x21
	// The next byte holds the address family and the transport protocol.
	tcpOverIPv4, tcpOverIPv6 = 0x11, 0x21
)

// readHeader consumes a header if the input begins with one, and returns the client's address. The address is invalid if
// there is no header, or if the header names no TCP client, as in a proxy's own health check.
func readHeader(r *bufio.Reader) (netip.AddrPort, error) {
	switch {
	case startsWith(r, textSignature):
		return readTextHeader(r)
	case startsWith(r, binarySignature):
		return readBinaryHeader(r)
	}
	return netip.AddrPort{}, nil
}

// startsWith reports whether the input begins with prefix. It waits for another byte only while the earlier ones match.
func startsWith(r *bufio.Reader, prefix string) bool {
	for n := 1; n <= len(prefix); n++ {
		if b, _ := r.Peek(n); string(b) != prefix[:n] {
			return false
		}
	}
	return true
}

// readTextHeader reads a line such as "PROXY TCP4 192.0.2.1 192.0.2.2 50000 2181".
func readTextHeader(r *bufio.Reader) (client netip.AddrPort, err error) {
	raw, err := r.ReadSlice('\n')
	line, complete := strings.CutSuffix(string(raw), "\r\n")
	if err != nil || !complete || len(raw) > maxTextBytes {
		return client, fmt.Errorf("a header of version 1 must end with CR LF within %d bytes", maxTextBytes)
	}
	fields := strings.Split(line, " ")
	if fields[1] == "UNKNOWN" {
		return client, nil
	}
	if len(fields) != 6 || (fields[1] != "TCP4" && fields[1] != "TCP6") {
		return client, fmt.Errorf("%q does not describe a TCP connection", line)
	}
	addr, addrErr := netip.ParseAddr(fields[2])
	port, portErr := strconv.ParseUint(fields[4], 10, 16)
	if addrErr != nil || portErr != nil || addr.Zone() != "" {
		return client, fmt.Errorf("%q has an invalid source address or port", line)
	}
	return netip.AddrPortFrom(addr.Unmap(), uint16(port)), nil
}

func readBinaryHeader(r *bufio.Reader) (client netip.AddrPort, err error) {
	var fixed [len(binarySignature) + 4]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return client, fmt.Errorf("reading a header of version 2: %w", err)
	}
	fields := fixed[len(binarySignature):]
	command, family, size := fields[0], fields[1], int(binary.BigEndian.Uint16(fields[2:]))
	if command != commandLocal && command != commandProxy {
		return client, fmt.Errorf("unknown version or command %#x", command)
	}
	if command == commandProxy && (family == tcpOverIPv4 || family == tcpOverIPv6) {
		addrBytes := 4
		if family == tcpOverIPv6 {
			addrBytes = 16
		}
		// The source and the destination address precede the source and the destination port.
		block, err := r.Peek(min(size, 2*addrBytes+4))
		if err != nil || len(block) < 2*addrBytes+4 {
			return client, errors.New("the addresses in a header of version 2 are truncated")
		}
		addr, _ := netip.AddrFromSlice(block[:addrBytes])
		client = netip.AddrPortFrom(addr.Unmap(), binary.BigEndian.Uint16(block[2*addrBytes:]))
	}
	if _, err := r.Discard(size); err != nil { // This includes the optional fields.
		return netip.AddrPort{}, fmt.Errorf("reading a header of version 2: %w", err)
	}
	return client, nil
}
