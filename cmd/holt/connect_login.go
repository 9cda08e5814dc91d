package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// maxPassword bounds a password, in bytes.
const maxPassword = 4096

// AfterApply is kong's: it has the password asked for where there is a terminal and no file.
func (f *clientFlags) AfterApply(ctx context.Context, con *console) error {
	f.ask = func(what string) (string, error) { return con.askPassword(ctx, what) }
	return nil
}

// password reads the password of --user. It is never an argument: other users of a machine see those.
func (f *clientFlags) password() (string, error) {
	switch {
	case f.User == "" && f.PasswordFile == "":
		return "", nil
	case f.User == "":
		return "", usagef("--password-file (HOLT_PASSWORD_FILE) is for --user (HOLT_USER)")
	case f.PasswordFile != "":
		return passwordIn(f.PasswordFile)
	}
	if f.secret == "" { // a verb may connect twice
		password, err := f.ask("Password of " + f.User + ": ")
		if errors.Is(err, errNoTerminal) {
			err = usagef("--user (HOLT_USER) needs --password-file (HOLT_PASSWORD_FILE) where no terminal is there to ask")
		}
		if err != nil {
			return "", err
		}
		f.secret = password
	}
	return f.secret, nil
}

func passwordIn(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", usageError{err}
	}
	defer file.Close()
	return readPassword(file, name)
}

// errNoTerminal is a question that nobody is there to answer.
var errNoTerminal = errors.New("there is no terminal")

// askPassword asks who sits at the terminal, and does not show what they type. Standard input is left alone: it may be the verb's.
func (con *console) askPassword(ctx context.Context, what string) (string, error) {
	if !con.terminal {
		return "", errNoTerminal
	}
	in, err := os.OpenFile(terminalName, os.O_RDWR, 0)
	if err != nil {
		return "", errNoTerminal
	}
	defer in.Close()
	before, err := term.GetState(int(in.Fd()))
	if err != nil {
		return "", errNoTerminal
	}
	fmt.Fprint(con.err, oneLine(what))
	defer fmt.Fprintln(con.err)
	type typed struct {
		password []byte
		err      error
	}
	read := make(chan typed, 1)
	go func() {
		password, err := term.ReadPassword(int(in.Fd()))
		read <- typed{password, err}
	}()
	select {
	case t := <-read:
		if t.err == nil && len(t.password) == 0 {
			t.err = usagef("no password was typed")
		}
		return string(t.password), t.err
	case <-ctx.Done(): // the terminal shows again what is typed; the process ends
		return "", errors.Join(ctx.Err(), term.Restore(int(in.Fd()), before))
	}
}

// newPassword is one to be: from a file, typed twice, or in the first line of standard input.
func (con *console) newPassword(ctx context.Context, user, file string) (string, error) {
	if file != "" {
		return passwordIn(file)
	}
	if !isTerminal(con.in) {
		return readPassword(con.in, "standard input")
	}
	password, err := con.askPassword(ctx, "New password of "+user+": ")
	if err != nil {
		return "", err
	}
	again, err := con.askPassword(ctx, "The same again: ")
	if err == nil && again != password {
		err = usagef("they differ")
	}
	return password, err
}

// readPassword takes the first line, and nothing behind it: that may be the verb's.
func readPassword(r io.Reader, name string) (string, error) {
	var line []byte
	for one := make([]byte, 1); len(line) <= maxPassword; line = append(line, one[0]) {
		if _, err := io.ReadFull(r, one); err != nil && err != io.EOF {
			return "", err
		} else if err == io.EOF || one[0] == '\n' {
			break
		}
	}
	password := strings.TrimSuffix(string(line), "\r")
	if password == "" || len(password) > maxPassword {
		return "", usagef("%s has no password in its first line, or one that is too long", name)
	}
	return password, nil
}
