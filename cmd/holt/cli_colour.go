package main

import "os"

// colour is what a terminal is told to write a line in.
type colour string

const (
	red    colour = "31"
	green  colour = "32"
	yellow colour = "33"
)

// wantsColours says whether people read the results in colour. NO_COLOR is how they say no to every program.
func wantsColours() bool {
	return isTerminal(os.Stdout) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// painted is the line in a colour, where people see one.
func (con *console) painted(c colour, line string) string {
	if !con.colours {
		return line
	}
	return "\x1b[" + string(c) + "m" + line + "\x1b[m"
}
