package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"holt/cmd/holt/users"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

// printable returns a name with Go escapes in place of the characters that a terminal would interpret or hide.
func printable(name string) string {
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

// withClient calls use with a client that is configured by the flags.
func (f *clientFlags) withClient(use func(*client.Client) error) error {
	c, err := f.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	return use(c)
}

// report prints result with --json, and the message otherwise.
func (f *clientFlags) report(con *console, result any, format string, args ...any) error {
	if f.JSON {
		return writeJSON(con.out, result)
	}
	_, err := fmt.Fprintf(con.out, format, args...)
	return err
}

// userFileError gives a user that is missing from a users file the exit status of a missing account.
func userFileError(err error) error {
	if !errors.Is(err, users.ErrNoUser) {
		return err
	}
	return &client.Error{Op: "reading the users file", Problem: wire.Problem{Code: wire.NoUser, Title: "The user does not exist", Detail: err.Error()}}
}
