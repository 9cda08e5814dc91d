package main

import "os"

// colour is the ANSI code of a text colour.
type colour string

const (
	red    colour = "31"
	green  colour = "32"
	yellow colour = "33"
)

// wantsColours reports whether standard output should be coloured. It honours the NO_COLOR convention.
func wantsColours() bool {
	return isTerminal(os.Stdout) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// painted returns line in the given colour, or unchanged if the console does not use colours.
func (con *console) painted(c colour, line string) string {
	if !con.colours {
		return line
	}
	return "\x1b[" + string(c) + "m" + line + "\x1b[m"
}
