package treecmd

import (
	"fmt"
	"unicode/utf8"

	"holt/cmd/holt/access"
	"holt/cmd/holt/internal/cli"
	"holt/cmd/holt/plural"
	"holt/sessions/document"
)

// maxShownBytes limits a value that a plan shows.
const maxShownBytes = 100

const emptyValue = `""`

func (cmd *Apply) printPlan(con *cli.Console, plan *applyPlan) error {
	if len(plan.Steps) == 0 && !cmd.JSON {
		fmt.Fprintln(con.Out, "no changes")
	}
	err := cmd.printSteps(con, plan.Steps)
	if plan.Unlisted != "" {
		cmd.warn(con, "the znodes that are not in the source, such as %s, stay unless you add --prune", cli.Printable(plan.Unlisted))
	}
	if plan.Exposed != "" && cmd.ACL == "" {
		cmd.warn(con, "ACLs are not inherited, so new znodes such as %s are open to everybody unless a policy protects them; add --acl", cli.Printable(plan.Exposed))
	}
	return err
}

// warn prints a warning, unless standard error is reserved for JSON.
func (cmd *Apply) warn(con *cli.Console, format string, args ...any) {
	if !cmd.JSON {
		fmt.Fprintf(con.Err, "warning: "+format+"\n", args...)
	}
}

func (cmd *Apply) printSteps(con *cli.Console, steps []document.Step) error {
	for _, step := range steps {
		shown := access.Step{Action: string(step.Action), Kind: "znode", Name: step.Path.String()}
		if step.Action != document.Add {
			shown.Old = describeValue(step.Old)
		}
		if step.Action != document.Remove {
			shown.New = describeValue(step.New)
		}
		if err := con.Report(shown, "%s\n", stepLine(con, shown)); err != nil {
			return err
		}
	}
	return con.Flush()
}

func stepLine(con *cli.Console, s access.Step) string {
	name := cli.Printable(s.Name)
	if value := s.Old + s.New; s.Action != access.Change && value != emptyValue {
		name += ": " + value
	}
	switch s.Action {
	case access.Add:
		return con.Painted(cli.Green, "+ "+name)
	case access.Remove:
		return con.Painted(cli.Red, "- "+name)
	}
	return con.Painted(cli.Yellow, "~ "+name+": "+s.Old+" -> "+s.New)
}

// describeValue returns short text in a printable form, and otherwise the size.
func describeValue(data string) string {
	switch {
	case data == "":
		return emptyValue
	case len(data) <= maxShownBytes && utf8.ValidString(data):
		return cli.Printable(data)
	}
	return "(" + plural.Count(len(data), "byte") + ")"
}
