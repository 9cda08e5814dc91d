package znodecmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"sync"

	"holt/cmd/holt/internal/cli"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

type Edit struct {
	cli.ClientFlags
	cli.SessionFlags
	Path string `arg:"" help:"The znode to edit. It must exist." completes:"znode"`
}

// Help returns the detailed description for --help.
func (*Edit) Help() string {
	return `Opens the data in $EDITOR, or else in $VISUAL or vi. When the editor exits with status 0, holt writes the file back, unless
it is unchanged. If the data did not end with a newline, the one that an editor adds is removed.

The write is a compare-and-swap. If another client has changed the znode in the meantime, the exit status is 4. After any
failure, the message names a file that holds your changes.`
}

// Run lets the user edit the data, and writes it if the znode has not changed since it was read.
func (cmd *Edit) Run(ctx context.Context, con *cli.Console, c *client.Client) error {
	z, err := c.Get(ctx, cmd.Path, client.Linearizable)
	if err != nil {
		return err
	}
	file, err := writeDraft(cmd.Path, z.Data)
	if err != nil {
		return err
	}
	editorErr := runEditor(con, file)
	edited, err := readDraft(file, z.Data, con)
	if err == nil && bytes.Equal(edited, z.Data) {
		if editorErr == nil && !cmd.JSON {
			fmt.Fprintln(con.Err, "holt edit: nothing was changed")
		}
		return errors.Join(editorErr, os.Remove(file))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("nothing was written: %w", err)
	}
	var written *client.Written
	if err = cmp.Or(editorErr, err); err == nil {
		// The terminal also sends holt an interrupt that was meant for the editor, such as Ctrl-G in Emacs.
		written, err = c.Put(context.WithoutCancel(ctx), cmd.Path, edited, client.Tag(z.Tag))
	}
	if err != nil {
		return withDraft(err, file)
	}
	_ = os.Remove(file) // The write has succeeded, and must not be reported as a failure.
	if cmd.JSON {
		return cli.WriteJSON(con.Out, wire.Written{Path: written.Path, Stat: written.Stat})
	}
	return nil
}

// plainExtension matches the extensions that are safe in a file name on every system.
var plainExtension = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\.\w{1,16}$`) })

// writeDraft writes data to a temporary file that only the user can read. The file has the znode's extension, from which
// editors choose their syntax.
func writeDraft(znodePath string, data []byte) (name string, err error) {
	f, err := os.CreateTemp("", "holt-edit-*"+plainExtension().FindString(path.Ext(znodePath)))
	if err != nil {
		return "", err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// readDraft returns the edited data, without a final newline if the original had none.
func readDraft(file string, original []byte, con *cli.Console) ([]byte, error) {
	edited, err := cli.DataOf("@"+file, &cli.Console{}) // An interrupt of con may have been meant for the editor.
	if rest, ok := bytes.CutSuffix(edited, []byte("\n")); ok && !bytes.HasSuffix(original, []byte("\n")) {
		edited = rest
		if !bytes.HasSuffix(original, []byte("\r")) {
			edited = bytes.TrimSuffix(edited, []byte("\r"))
		}
	}
	return edited, err
}

// withDraft adds the name of the file that holds the user's changes to an error, in its text and in its JSON form.
func withDraft(err error, file string) error {
	kept := "your changes are in " + file
	if failed, ok := errors.AsType[*client.Error](err); ok {
		// The advice for HTTP clients is not printed, so the name of the file must precede it.
		detail, advice, hasAdvice := strings.Cut(failed.Problem.Detail, wire.HTTPAdvice)
		failed.Problem.Detail = cmp.Or(detail, failed.Problem.Title) + "; " + kept
		if hasAdvice {
			failed.Problem.Detail += wire.HTTPAdvice + advice
		}
		return err
	}
	return fmt.Errorf("%w; %s", err, kept)
}

// runEditor opens a file in the user's editor and waits for it. The editor is not supervised like other commands, because
// it may start a window or a server that should outlive holt.
func runEditor(con *cli.Console, file string) error {
	process := editorCommand(cmp.Or(os.Getenv("EDITOR"), os.Getenv("VISUAL")), file)
	process.Stdin, process.Stdout, process.Stderr = con.In, con.ChildOutput(), con.Err
	if err := process.Run(); err != nil {
		return fmt.Errorf("nothing was written, because the editor ($EDITOR) failed: %w", err)
	}
	return nil
}
