package render

import (
	"fmt"
	"slices"
	"text/template/parse"
)

// The names of the functions that rewriteTree inserts. They appear in error messages.
const (
	outputFunction   = "output"
	optionalFunction = "optionalField"
)

// textLastFunctions take the text as their last argument. confd and Go's strings package take it first.
var textLastFunctions = []string{"split", "contains", "hasPrefix", "hasSuffix", "trimPrefix", "trimSuffix"}

// rewriteTree adds the checks for which text/template has no option, to node and everything below it:
//
//   - The value of an action passes through outputFunction, so that a missing value fails instead of printing "<no value>".
//   - `or (index …) CONSTANT`, the idiom for an optional field, calls optionalFunction.
//   - A call with its arguments in confd's order is an error, since it would silently give a different result.
func rewriteTree(tree *parse.Tree, node parse.Node) error {
	var children []parse.Node
	switch node := node.(type) {
	case *parse.ListNode:
		if node != nil {
			children = node.Nodes
		}
	case *parse.IfNode:
		children = []parse.Node{node.Pipe, node.List, node.ElseList}
	case *parse.RangeNode:
		children = []parse.Node{node.Pipe, node.List, node.ElseList}
	case *parse.WithNode:
		children = []parse.Node{node.Pipe, node.List, node.ElseList}
	case *parse.TemplateNode:
		children = []parse.Node{node.Pipe}
	case *parse.ChainNode:
		children = []parse.Node{node.Node}
	case *parse.ActionNode:
		if len(node.Pipe.Decl) == 0 { // An assignment prints nothing.
			check := parse.NewIdentifier(outputFunction).SetTree(tree).SetPos(node.Pos)
			node.Pipe.Cmds = append(node.Pipe.Cmds, &parse.CommandNode{NodeType: parse.NodeCommand, Pos: node.Pos, Args: []parse.Node{check}})
		}
		children = []parse.Node{node.Pipe}
	case *parse.PipeNode:
		if node == nil {
			break
		}
		if err := rewriteCall(tree, node.Cmds[0]); err != nil {
			return err
		}
		for _, command := range node.Cmds {
			children = append(children, command.Args...)
		}
	}
	for _, child := range children {
		if err := rewriteTree(tree, child); err != nil {
			return err
		}
	}
	return nil
}

// rewriteCall handles the first command of a pipeline, which is the only one whose arguments are all written out.
func rewriteCall(tree *parse.Tree, call *parse.CommandNode) error {
	function, ok := call.Args[0].(*parse.IdentifierNode)
	if !ok || len(call.Args) != 3 {
		return nil
	}
	first, last := call.Args[1], call.Args[2]
	switch last.Type() {
	case parse.NodeBool, parse.NodeNumber:
		if inner, ok := first.(*parse.PipeNode); ok && function.Ident == "or" && inner.Cmds[len(inner.Cmds)-1].Args[0].String() == "index" {
			function.Ident = optionalFunction
		}
	case parse.NodeString:
		if first.Type() != parse.NodeString && slices.Contains(textLastFunctions, function.Ident) {
			location, _ := tree.ErrorContext(call)
			return fmt.Errorf("template: %s: %s takes the text last: write %s | %s %s", location, function, first, function, last)
		}
	}
	return nil
}
