package proxylabels

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
)

// maxRule bounds the work for one rule. It has room for several hundred hosts.
const maxRule = 16 << 10

// match is the set of requests that has one of the hosts and one of the prefixes. An empty list admits all.
type match struct {
	hosts, paths []string
	// inexact is set if the rule admits other hosts or fewer paths than these, as HostRegexp and Path do.
	inexact bool
}

// parseRule reads a rule of Traefik, which is an expression of Go. ok is false if the rule may turn clients away,
// or cannot be read.
func parseRule(rule string) (_ match, ok bool) {
	if len(rule) > maxRule {
		return match{}, false
	}
	expr, err := parser.ParseExpr(strings.ReplaceAll(rule, "\n", " "))
	if err != nil {
		return match{}, false
	}
	return matchOf(expr)
}

func matchOf(expr ast.Expr) (_ match, ok bool) {
	switch e := ast.Unparen(expr).(type) {
	case *ast.CallExpr:
		return matchOfCall(e)
	case *ast.BinaryExpr:
		a, aOK := matchOf(e.X)
		b, bOK := matchOf(e.Y)
		if aOK && bOK && e.Op == token.LOR {
			return a.or(b), true
		}
		isProduct := (a.hosts == nil || b.hosts == nil) && (a.paths == nil || b.paths == nil)
		both := match{slices.Concat(a.hosts, b.hosts), slices.Concat(a.paths, b.paths), a.inexact || b.inexact}
		return both, aOK && bOK && e.Op == token.LAND && isProduct
	}
	return match{}, false
}

func (a match) or(b match) match {
	sameHosts, samePaths := slices.Equal(a.hosts, b.hosts), slices.Equal(a.paths, b.paths)
	oneLacksHosts := (a.hosts == nil) != (b.hosts == nil)
	either := match{hosts: union(a.hosts, b.hosts), inexact: a.inexact || b.inexact || oneLacksHosts || !sameHosts && !samePaths}
	if a.paths != nil && b.paths != nil {
		either.paths = union(a.paths, b.paths)
	}
	return either
}

func union(a, b []string) []string {
	for _, element := range b {
		if !slices.Contains(a, element) {
			a = append(slices.Clip(a), element)
		}
	}
	return a
}

func matchOfCall(call *ast.CallExpr) (m match, ok bool) {
	name, isName := call.Fun.(*ast.Ident)
	if !isName {
		return m, false
	}
	for i, arg := range call.Args {
		literal, isLiteral := arg.(*ast.BasicLit)
		if !isLiteral || literal.Kind != token.STRING {
			return m, false
		}
		text, _ := strconv.Unquote(literal.Value) // the parser has checked it
		var next match
		switch strings.ToLower(name.Name) {
		case "host":
			next = match{hosts: []string{strings.ToLower(text)}, inexact: text == ""}
		case "hostregexp":
			next.inexact = true
		case "pathprefix":
			next.paths = pathsOf(text)
		case "path":
			next = match{paths: []string{text}, inexact: true}
		default:
			return m, false
		}
		if i > 0 {
			next = m.or(next)
		}
		m = next
	}
	return m, len(call.Args) > 0
}
