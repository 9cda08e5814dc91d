package render

import (
	"slices"
	"strconv"
	"text/template/parse"

	"holt/raftfsm/znode"
)

// The names of the functions that addLookahead inserts. Both take the name of a function that reads, and its arguments.
const (
	announceFunction = "announceRead"
	readyFunction    = "readyToRead"
)

// addLookahead rewrites each block below node, so that one execution finds many of the reads that the template needs:
//
//   - The block begins by announcing its constant reads.
//   - A statement is skipped until its data has arrived, if that cannot change the course of the remaining execution. If it
//     declares a variable, the rest of the block is skipped with it.
func addLookahead(tree *parse.Tree, node parse.Node) {
	for _, child := range childNodes(node) {
		addLookahead(tree, child)
	}
	block, ok := node.(*parse.ListNode)
	if !ok {
		return
	}
	var reversed []parse.Node
	restIsSkippable := true
	for _, statement := range slices.Backward(block.Nodes) {
		skippable := !mayLeaveBlock(statement) && !containsNode(statement, changesVariable)
		restIsSkippable = restIsSkippable && skippable
		action, isAction := statement.(*parse.ActionNode)
		switch reads := unconditionalReads(statement); {
		case len(reads) == 0 || !skippable:
		case !isAction || !declaresVariable(action.Pipe):
			statement = ifReady(tree, reads, statement)
		case restIsSkippable:
			reversed = append(reversed, statement)
			slices.Reverse(reversed)
			statement = ifReady(tree, reads, reversed...)
			reversed = nil
		}
		reversed = append(reversed, statement)
	}
	slices.Reverse(reversed)
	block.Nodes = append(announcements(tree, block), reversed...)
}

// announcements returns a call of announceFunction for each constant read that every successful execution of a block makes.
func announcements(tree *parse.Tree, block *parse.ListNode) (actions []parse.Node) {
	for _, statement := range block.Nodes {
		for _, args := range unconditionalReads(statement) {
			if !slices.ContainsFunc(args, func(arg parse.Node) bool { return arg.Type() != parse.NodeString }) {
				pipe := newPipe(newCall(tree, block.Pos, announceFunction, args...))
				actions = append(actions, &parse.ActionNode{NodeType: parse.NodeAction, Pos: block.Pos, Pipe: pipe})
			}
		}
		if mayLeaveBlock(statement) {
			break
		}
	}
	return actions
}

// ifReady returns a statement that executes body only if readyFunction accepts all the reads.
func ifReady(tree *parse.Tree, reads [][]parse.Node, body ...parse.Node) parse.Node {
	pos := body[0].Position()
	all := newCall(tree, pos, "and")
	for _, args := range reads {
		all.Args = append(all.Args, newPipe(newCall(tree, pos, readyFunction, args...)))
	}
	list := &parse.ListNode{NodeType: parse.NodeList, Pos: pos, Nodes: body}
	return &parse.IfNode{NodeType: parse.NodeIf, Pos: pos, Pipe: newPipe(all), List: list}
}

func newPipe(commands ...*parse.CommandNode) *parse.PipeNode {
	return &parse.PipeNode{NodeType: parse.NodePipe, Pos: commands[0].Pos, Cmds: commands}
}

// unconditionalReads returns the reads that node makes outside of its blocks, in the order of their evaluation. Each consists
// of the function's name and its arguments, without the default of get.
func unconditionalReads(node parse.Node) (reads [][]parse.Node) {
	children := childNodes(node)
	if node.Type() == parse.NodeList {
		return nil
	} else if isCallOf(node, "and", "or") { // These two may skip all their arguments but the first.
		children = children[:min(2, len(children))]
	}
	for i, child := range children {
		reads = append(reads, unconditionalReads(child)...)
		if !isCallOf(child, "get", "exists", "ls", "tree", "document") {
			continue
		}
		commands := node.(*parse.PipeNode).Cmds
		args := slices.Clone(commands[i].Args)
		name := args[0].String()
		args[0] = &parse.StringNode{NodeType: parse.NodeString, Pos: child.Position(), Quoted: strconv.Quote(name), Text: name}
		if i == 1 && commands[0].Args[0].Type() == parse.NodeString {
			args = append(args, commands[0].Args[0])
		} else if i > 0 {
			args = append(args, newPipe(commands[:i]...))
		}
		if name == "get" {
			args = args[:min(2, len(args))]
		}
		if len(args) > 1 {
			reads = append(reads, args)
		}
	}
	return reads
}

func declaresVariable(node parse.Node) bool {
	pipe, ok := node.(*parse.PipeNode)
	return ok && len(pipe.Decl) > 0
}

// changesVariable reports whether node assigns to a variable, or declares one within an argument.
func changesVariable(node parse.Node) bool {
	if pipe, ok := node.(*parse.PipeNode); ok {
		return pipe.IsAssign
	}
	return (node.Type() == parse.NodeCommand || node.Type() == parse.NodeTemplate) && containsNode(node, declaresVariable)
}

// mayLeaveBlock reports whether node contains a break or continue that belongs to an enclosing loop.
func mayLeaveBlock(node parse.Node) bool {
	switch node := node.(type) {
	case *parse.BreakNode, *parse.ContinueNode:
		return true
	case *parse.RangeNode:
		return node.ElseList != nil && mayLeaveBlock(node.ElseList)
	}
	return slices.ContainsFunc(childNodes(node), mayLeaveBlock)
}

func isPath(text string) bool {
	_, err := znode.ParsePath(text)
	return err == nil
}

func isCallOf(node parse.Node, functions ...string) bool {
	call, ok := node.(*parse.CommandNode)
	return ok && call.Args[0].Type() == parse.NodeIdentifier && slices.Contains(functions, call.Args[0].String())
}

// containsNode reports whether node or one of its descendants matches.
func containsNode(node parse.Node, matches func(parse.Node) bool) bool {
	return matches(node) || slices.ContainsFunc(childNodes(node), func(child parse.Node) bool { return containsNode(child, matches) })
}

// childNodes returns the direct children of a node.
func childNodes(node parse.Node) (children []parse.Node) {
	switch node := node.(type) {
	case *parse.ListNode:
		return node.Nodes
	case *parse.IfNode:
		return branchNodes(&node.BranchNode)
	case *parse.RangeNode:
		return branchNodes(&node.BranchNode)
	case *parse.WithNode:
		return branchNodes(&node.BranchNode)
	case *parse.TemplateNode:
		if node.Pipe != nil {
			return []parse.Node{node.Pipe}
		}
	case *parse.ChainNode:
		return []parse.Node{node.Node}
	case *parse.ActionNode:
		return []parse.Node{node.Pipe}
	case *parse.CommandNode:
		return node.Args
	case *parse.PipeNode:
		for _, command := range node.Cmds {
			children = append(children, command)
		}
	}
	return children
}

func branchNodes(branch *parse.BranchNode) []parse.Node {
	if branch.ElseList == nil {
		return []parse.Node{branch.Pipe, branch.List}
	}
	return []parse.Node{branch.Pipe, branch.List, branch.ElseList}
}
