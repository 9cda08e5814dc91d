package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"holt/cmd/holt/atomicfile"
)

// flush passes on what was printed so far.
func (con *console) flush() error {
	if b, ok := con.out.(*bufio.Writer); ok {
		if err := b.Flush(); err != nil {
			return fmt.Errorf("writing the result: %w", err)
		}
	}
	return nil
}

// stdio stands for standard output, or standard input, in the place of a file.
const stdio = "-"

// save has write write to a file, which is there once it is whole, or to standard output, and shows how far it is.
func (con *console) save(verb, file string, write func(io.Writer) error) error {
	shown := con.progress(verb, file == stdio)
	defer shown.end()
	counted := func(w io.Writer) error { return write(io.MultiWriter(w, shown)) }
	if file == stdio {
		return errors.Join(counted(con.out), con.flush())
	}
	return atomicfile.Write(file, counted)
}

// handed is standard output as a command gets it that may outlive this process: the file itself, where there is one, and no pipe that would
// close.
func (con *console) handed() io.Writer {
	if f, ok := con.under.(*os.File); ok {
		return f
	}
	return flushed{con}
}
