package prompt

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/term"
)

// typed sends keystrokes to a prompt, and returns the lines that it reads and the text that it displays.
func typed(t *testing.T, text, history string, candidates ...string) (lines []string, shown string) {
	t.Helper()
	var out bytes.Buffer
	p := newPrompt(strings.NewReader(text), &out, "holt> ", history, func(line string) (found []string) {
		for _, c := range candidates {
			if strings.HasPrefix(c, line[strings.LastIndexByte(line, ' ')+1:]) {
				found = append(found, c)
			}
		}
		return found
	})
	for {
		line, err := p.terminal.ReadLine()
		if err == io.EOF {
			return lines, out.String()
		}
		if err != nil && err != term.ErrPasteIndicator {
			t.Fatalf("after typing %q, ReadLine() = %v, want a line or io.EOF", text, err)
		}
		lines = append(lines, line)
	}
}

// Tab completes the word before the cursor as far as the candidates agree, and escapes spaces in it. A unique match is
// followed by a space, and a znode with children by a slash. A second Tab lists the candidates.
func TestTabCompletesWords(t *testing.T) {
	tree := []string{"/app", "/app/", "/apple", "/b c", "/config"}
	for text, want := range map[string]string{
		"ls /c\t-l\r":                    "ls /config -l",
		"ls /a\tl\t\r":                   "ls /apple ",
		"ls /b\t\r":                      `ls /b\ c `,
		"ls /x\t\r":                      "ls /x",
		"ls /c -l\x1b[D\x1b[D\x1b[D\t\r": "ls /config  -l",
	} {
		if lines, _ := typed(t, text, "", tree...); !slices.Equal(lines, []string{want}) {
			t.Errorf("typing %q gives %q, want %q", text, lines, want)
		}
	}
	if lines, _ := typed(t, "ls /d\t\r", "", "/d", "/d/"); !slices.Equal(lines, []string{"ls /d/"}) {
		t.Errorf("completing a znode with children gives %q, want \"ls /d/\"", lines)
	}
	if _, shown := typed(t, "ls /app\t\t\r", "", tree...); !strings.Contains(shown, "/app  /app/  /apple") {
		t.Errorf("after two Tabs, the prompt shows %q, want a list of /app, /app/ and /apple", shown)
	}
}

// Ctrl-C discards a line, and Ctrl-D on an empty line ends the input. The up arrow recalls lines from earlier runs. The
// history file has mode 0600, and omits discarded lines and those that begin with a space.
func TestControlKeysAndRecallOfEarlierCommands(t *testing.T) {
	file := filepath.Join(t.TempDir(), "history")
	if lines, _ := typed(t, "get /a\rget /b\x03 set /secret x\r\x04get /c\r", file); !slices.Equal(lines, []string{"get /a", "", " set /secret x"}) {
		t.Errorf("read the lines %q, want three, with an empty one for Ctrl-C and none after Ctrl-D", lines)
	}
	if lines, _ := typed(t, "get /d\r\x1b[A\x1b[A\r", file); !slices.Equal(lines, []string{"get /d", "get /a"}) {
		t.Errorf("read the lines %q, want get /d and the recalled get /a", lines)
	}
	text, err := os.ReadFile(file)
	if err != nil || string(text) != "get /a\nget /d\nget /a\n" {
		t.Errorf("the history file contains %q, %v; want only the three completed get commands", text, err)
	}
	if info, err := os.Stat(file); err != nil {
		t.Errorf("Stat(history file) = %v, want the file to exist", err)
	} else if info.Mode().Perm() != 0o600 {
		t.Errorf("the history file has the mode %#o, want 0600", info.Mode().Perm())
	}
}
