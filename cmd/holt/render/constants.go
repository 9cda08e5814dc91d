package render

import (
	"slices"
	"text/template/parse"

	"holt/raftfsm/znode"
)

// announceFunction is the name of the function that announceSubtrees inserts.
const announceFunction = "announceSubtrees"

// constantZnodes returns the constant paths that get and exists read anywhere in a tree, whether or not their branch is taken.
func constantZnodes(tree *parse.Tree) (paths []string) {
	inspect(tree.Root, func(node parse.Node) bool {
		for _, p := range constantPaths(node, "get", "exists") {
			paths = append(paths, p.Text)
		}
		return true
	})
	return paths
}

// announceSubtrees begins each block with a call of announceFunction that names the constant subtrees that the block reads.
// They can then be downloaded together, but only if the block is entered.
func announceSubtrees(tree *parse.Tree) {
	inspect(tree.Root, func(node parse.Node) bool {
		block, ok := node.(*parse.ListNode)
		if !ok {
			return true
		}
		if paths := unconditionalSubtrees(block); len(paths) > 0 {
			call := newCall(tree, block.Pos, announceFunction, paths...)
			pipe := &parse.PipeNode{NodeType: parse.NodePipe, Pos: block.Pos, Cmds: []*parse.CommandNode{call}}
			action := &parse.ActionNode{NodeType: parse.NodeAction, Pos: block.Pos, Pipe: pipe}
			block.Nodes = slices.Insert(block.Nodes, 0, parse.Node(action))
		}
		return true
	})
}

// unconditionalSubtrees returns the constant paths of the subtrees that every successful execution of a block reads.
func unconditionalSubtrees(block *parse.ListNode) (paths []parse.Node) {
	for _, statement := range block.Nodes {
		inspect(statement, func(node parse.Node) bool {
			for _, p := range constantPaths(node, "ls", "tree", "document") {
				paths = append(paths, p)
			}
			return node.Type() != parse.NodeList && !isCallOf(node, "and", "or") // These two may skip their arguments.
		})
		if mayLeaveBlock(statement) {
			break
		}
	}
	return paths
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

// constantPaths returns the valid constant paths that node passes to the given functions, if it is a pipeline.
func constantPaths(node parse.Node, functions ...string) (paths []*parse.StringNode) {
	pipe, ok := node.(*parse.PipeNode)
	if !ok {
		return nil
	}
	var piped parse.Node
	for _, command := range pipe.Cmds {
		argument := piped
		if len(command.Args) > 1 {
			argument = command.Args[1]
		}
		if p, ok := argument.(*parse.StringNode); ok && isCallOf(command, functions...) && isPath(p.Text) {
			paths = append(paths, p)
		}
		piped = command.Args[0]
	}
	return paths
}

func isPath(text string) bool {
	_, err := znode.ParsePath(text)
	return err == nil
}

func isCallOf(node parse.Node, functions ...string) bool {
	call, ok := node.(*parse.CommandNode)
	return ok && call.Args[0].Type() == parse.NodeIdentifier && slices.Contains(functions, call.Args[0].String())
}

// inspect calls visit for node and, if it returns true, inspects the node's children.
func inspect(node parse.Node, visit func(parse.Node) bool) {
	if visit(node) {
		for _, child := range childNodes(node) {
			inspect(child, visit)
		}
	}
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
