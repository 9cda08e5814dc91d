package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"

	"holt/httpapi/wire"
	"holt/raftfsm/acl"
)

// Printable returns a name with Go escapes in place of the characters that a terminal would interpret or hide.
func Printable(name string) string {
	var b strings.Builder
	for _, r := range name {
		if unicode.IsGraphic(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// OneLine replaces control characters with spaces, so that untrusted text cannot corrupt a terminal or a log. That
// includes the characters that change the direction of text, which would reorder the rest of the line.
func OneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return ' '
		}
		return r
	}, s)
}

// FormatACL returns the entries in the form that acl set and policy set read.
func FormatACL(entries []wire.ACLEntry) []string {
	texts := make([]string, len(entries))
	for i, e := range entries {
		texts[i] = acl.EntryText(e).Text()
	}
	return texts
}

// FormatSize formats a number of bytes with a binary unit.
func FormatSize(n uint64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}
	v, u := float64(n), 0
	for v >= 1024 && u < len(units)-1 {
		v, u = v/1024, u+1
	}
	if u == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", v, units[u])
}

// WriteJSON prints v as one line of JSON.
func WriteJSON(w io.Writer, v any) error { return json.NewEncoder(EscapeControls(w)).Encode(v) }

// FormatTime formats a znode timestamp in UTC with millisecond precision.
func FormatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

// PrintChange prints a change as a line of text, or as JSON with --json.
func (con *Console) PrintChange(c TreeChange) error {
	line := ""
	switch c.Change {
	case "added":
		line = con.Painted(Green, "+ "+c.Path)
	case "removed":
		line = con.Painted(Red, "- "+c.Path)
	case "kept":
		line = fmt.Sprintf("= %s (%s)", c.Path, strings.Join(c.What, ", "))
	default:
		line = con.Painted(Yellow, fmt.Sprintf("~ %s (%s)", c.Path, strings.Join(c.What, ", ")))
	}
	return con.Report(c, "%s\n", line)
}

// PrintDiff prints the lines of a diff, indented and in colour. No line may be empty.
func (con *Console) PrintDiff(lines []string) error {
	for _, line := range lines {
		line = OneLine(strings.ReplaceAll(line, "\t", "    "))
		switch line[0] {
		case '+':
			line = con.Painted(Green, line)
		case '-':
			line = con.Painted(Red, line)
		}
		if _, err := fmt.Fprintln(con.Out, "    "+line); err != nil {
			return err
		}
	}
	return nil
}

// TreeChange is one difference between two subtrees.
type TreeChange struct {
	Change string   `json:"change"` // added, removed or changed; import --dry-run also uses kept
	Path   string   `json:"path"`   // the path in the second subtree
	What   []string `json:"what"`   // the attributes that differ: data, mode, ttl, acl, counter, or a field of the stat
}

// JSONFlags give --json to a subcommand that has no ClientFlags.
type JSONFlags struct {
	JSON bool `name:"json" help:"Print results and errors as JSON."`
}

// Report prints result with --json, and the message otherwise.
func (con *Console) Report(result any, format string, args ...any) error {
	if con.json {
		return WriteJSON(con.Out, result)
	}
	_, err := fmt.Fprintf(con.Out, format, args...)
	return err
}
