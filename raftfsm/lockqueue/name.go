package lockqueue

import (
	"strconv"
	"strings"
)

// The entries that holt creates are named as follows. The parts in brackets are optional.
//
//	[web-1@]s17[.shared[5]]-lock-0000000042
//	 holder session   limit  mark number
const (
	// DefaultMark is the text before the sequence number. Curator and go-zookeeper use the same text.
	DefaultMark = "-lock-"

	holderEnd    = "@"
	sharedWord   = ".shared"
	digits       = "0123456789"
	numberDigits = 10 // the minimum length of a sequence number
)

// MaxHolderBytes is the maximum length of a holder name, and of a mark.
const MaxHolderBytes = 64

// Prefix returns the name of a queue entry without its sequence number. The session is given by its public name, and
// the holder may be empty.
func Prefix(session, holder string, k Kind, mark string) string {
	if holder != "" {
		session = holder + holderEnd + session
	}
	if k.Shared {
		session += sharedWord
		if k.Limit > 0 {
			session += strconv.Itoa(k.Limit)
		}
	}
	return session + mark
}

// CheckHolder returns the reason why s is not a valid holder name, or "" if it is valid.
func CheckHolder(s string) string {
	switch {
	case len(s) > MaxHolderBytes:
		return "it must not be longer than " + strconv.Itoa(MaxHolderBytes) + " bytes"
	case strings.ContainsAny(s, holderEnd+"/"):
		return "it must not contain " + holderEnd + " or /"
	}
	return ""
}

// CheckMark returns the reason why s is not a valid mark, or "" if it is valid. A mark must be distinguishable from the
// session and mode before it, and from the sequence number after it.
func CheckMark(s string) string {
	switch {
	case s == "" || len(s) > MaxHolderBytes:
		return "it must be 1 to " + strconv.Itoa(MaxHolderBytes) + " bytes long"
	case strings.ContainsAny(s, holderEnd+"/"):
		return "it must not contain " + holderEnd + " or /"
	case strings.ContainsAny(s[:1], digits) || strings.ContainsAny(s[len(s)-1:], digits):
		return "it must not begin or end with a digit"
	case strings.HasPrefix(s, sharedWord):
		return "it must not begin with " + sharedWord
	}
	return ""
}

// InstancePrefix is the name, without its sequence number, under which the manual's recipe for curl registers an instance of a service.
const InstancePrefix = "instance-"

// Parse parses the name of a lock's child. If the name has no sequence number or is that of an instance, the child is not a queue
// entry and ok is false.
func Parse(name string) (p Place, ok bool) {
	before := strings.TrimRight(name, digits)
	if len(name)-len(before) < numberDigits || before == InstancePrefix {
		return p, false
	}
	number, err := strconv.ParseUint(name[len(before):], 10, 64)
	if err != nil {
		return p, false
	}
	p = Place{Name: name, Number: number}
	p.Holder, p.Kind = parsePrefix(before)
	return p, true
}

// parsePrefix is the inverse of Prefix. Any other name is treated as an exclusive entry.
func parsePrefix(name string) (holder string, k Kind) {
	if at := strings.Index(name, holderEnd); at >= 0 {
		holder, name = name[:at], name[at+1:]
	}
	session, ok := strings.CutPrefix(name, "s")
	rest := strings.TrimLeft(session, digits)
	if !ok || len(rest) == len(session) {
		return "", k
	}
	rest, k.Shared = strings.CutPrefix(rest, sharedWord)
	if !k.Shared {
		return holder, k
	}
	limit := rest[:len(rest)-len(strings.TrimLeft(rest, digits))]
	if limit == "" {
		return holder, k
	}
	n, err := strconv.ParseUint(limit, 10, 31)
	if err != nil || n == 0 || limit[0] == '0' {
		return holder, Kind{}
	}
	k.Limit = int(n)
	return holder, k
}
