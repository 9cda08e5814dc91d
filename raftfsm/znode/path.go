package znode

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// widestNumber has the length of the longest possible sequence number.
const widestNumber = "00000000000000000000"

// Root is the path of the znode that always exists.
var Root = Path{"/"}

// Reserved is the top-level name that holt reserves for itself.
const Reserved = "holt"

// Path is a validated absolute path such as "/" or "/a/b". The zero Path is the root.
type Path struct{ s string }

// Prefix is the path of a sequential create, without the sequence number. Unlike a Path it may end in "/", in which
// case the name is just the number, or in a name such as ".." that is only valid once the number is appended.
type Prefix struct{ s string }

// PathError describes an invalid path.
type PathError struct {
	Path   string
	Reason string
}

func (e *PathError) Error() string { return fmt.Sprintf("path %.200q: %s", e.Path, e.Reason) }

// ParsePath accepts the same paths as ZooKeeper's PathUtils. It also accepts characters outside the Basic Multilingual
// Plane, which ZooKeeper rejects only because Java strings are UTF-16. It rejects "/holt" and its subtree.
func ParsePath(s string) (Path, error) {
	if s == "/" {
		return Root, nil
	}
	if reason := checkPath(s); reason != "" {
		return Path{}, &PathError{s, reason}
	}
	return Path{s}, nil
}

// ParsePrefix accepts s if s followed by a sequence number is a valid path.
func ParsePrefix(s string) (Prefix, error) {
	if reason := checkPath(s + widestNumber); reason != "" {
		return Prefix{}, &PathError{s, reason}
	}
	return Prefix{s}, nil
}

// MustPath is like ParsePath, but panics on an error. It is intended for constants.
func MustPath(s string) Path {
	p, err := ParsePath(s)
	if err != nil {
		panic(err)
	}
	return p
}

func (p Path) String() string {
	if p.s == "" {
		return "/"
	}
	return p.s
}

// IsRoot reports whether p is "/".
func (p Path) IsRoot() bool { return len(p.s) <= 1 }

// Parent returns the parent of p. The root is its own parent.
func (p Path) Parent() Path {
	if i := strings.LastIndexByte(p.s, '/'); i > 0 {
		return Path{p.s[:i]}
	}
	return Root
}

// Name returns the last name in p, or "" for the root.
func (p Path) Name() string { return p.s[strings.LastIndexByte(p.s, '/')+1:] }

// Depth returns the number of names in p.
func (p Path) Depth() int {
	if p.IsRoot() {
		return 0
	}
	return strings.Count(p.s, "/")
}

// Child returns the path of the child of p with the given name. It does not validate the name, so use it only for names
// taken from the tree.
func (p Path) Child(name string) Path {
	if p.IsRoot() {
		return Path{"/" + name}
	}
	return Path{p.s + "/" + name}
}

func (p Prefix) String() string { return p.s }

// numberDigits is the minimum number of digits in a sequence number.
const numberDigits = 10

// Numbered returns the prefix followed by n, padded with zeros to at least ten digits.
func (p Prefix) Numbered(n uint64) Path { return Path{fmt.Sprintf("%s%0*d", p.s, numberDigits, n)} }

// checkPath returns the reason that s is not a valid path, or "" if it is valid. It rejects the root.
func checkPath(s string) string {
	switch {
	case s == "":
		return "it is empty"
	case s[0] != '/':
		return "it must begin with /"
	case len(s) > MaxPathBytes:
		return fmt.Sprintf("it is longer than %d bytes", MaxPathBytes)
	case s[len(s)-1] == '/':
		return "it must not end with /"
	}
	depth := 0
	for rest := s[1:]; ; {
		name, tail, more := strings.Cut(rest, "/")
		if reason := checkName(name); reason != "" {
			return reason
		}
		if depth == 0 && name == Reserved {
			return "/" + Reserved + " is reserved"
		}
		if depth++; depth > MaxPathDepth {
			return fmt.Sprintf("it has more than %d levels", MaxPathDepth)
		}
		if !more {
			return ""
		}
		rest = tail
	}
}

func checkName(name string) string {
	switch name {
	case "":
		return "it has an empty name (//)"
	case ".", "..":
		return "names . and .. are not allowed"
	}
	for i := 0; i < len(name); i++ {
		if c := name[i]; c < 0x20 || c >= 0x7f {
			return checkRunes(name[i:])
		}
	}
	return ""
}

func checkRunes(s string) string {
	for i, r := range s {
		switch {
		case r == 0:
			return "NUL is not allowed"
		case r <= 0x1f, r >= 0x7f && r <= 0x9f, r >= 0xe000 && r <= 0xf8ff, r >= 0xfff0 && r <= 0xffff && r != utf8.RuneError:
			return fmt.Sprintf("character %U is not allowed", r)
		case r == utf8.RuneError:
			if _, n := utf8.DecodeRuneInString(s[i:]); n == 1 {
				return "it is not valid UTF-8"
			}
			return fmt.Sprintf("character %U is not allowed", r)
		}
	}
	return ""
}
