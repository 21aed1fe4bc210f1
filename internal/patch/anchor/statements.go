package anchor

import (
	"regexp"
	"slices"
	"strings"
)

// This file checks that a statement can be inserted where an anchor matched. An anchor still matches after upstream
// removes the braces around the line. An inserted statement would then fail to compile or, worse, push upstream's
// statement out of its branch. The check is a heuristic for conventionally formatted Java and Scala, not a parser. It
// can only turn a match into a mismatch.

var (
	literalOrComment = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)'|/\*.*?\*/|//.*`)
	// unfinishedEnd matches a line that is continued on the next line. dependentStart matches a line that continues the
	// previous line.
	unfinishedEnd  = regexp.MustCompile(`(?:[=&|,.(?]|->|\s[-+*/]|\b(?:else|try|finally|do|yield))$`)
	dependentStart = regexp.MustCompile(`^(?:[.&|?:)]|\{$|(?:else|catch|finally|yield)\b)`)
	// conditionKeyword matches the text in front of the parenthesis that opens a condition.
	conditionKeyword = regexp.MustCompile(`\b(?:if|for|while)\s*$`)
	forKeyword       = regexp.MustCompile(`\bfor\s*$`)
	// bodyHeader matches a line that begins a Scala method, a branch or a loop.
	bodyHeader = regexp.MustCompile(`\bdef\s|^(?:\}\s*)?(?:if|else|for|while|try|finally)\b`)
)

// codeLines are trimmed, non-blank lines without comments, in which every string and character literal is empty.
type codeLines []string

func (f sourceFile) code(in span) codeLines {
	var code codeLines
	inComment := false
	for _, line := range f.trimmed[in.from:in.to] {
		if inComment {
			_, rest, ends := strings.Cut(line, "*/")
			line, inComment = rest, !ends
		}
		if isComment(line) && !strings.HasPrefix(line, "/*") { // the span may begin within a doc comment
			continue
		}
		if strings.ContainsAny(line, `"'/`) {
			line, _, inComment = strings.Cut(literalOrComment.ReplaceAllStringFunc(line, blankOut), "/*")
		}
		line = strings.TrimSpace(line)
		if line != "" {
			code = append(code, line)
		}
	}
	return code
}

func blankOut(text string) string {
	if isComment(text) {
		return ""
	}
	return `""`
}

// syntaxContext is the number of lines that are examined on each side of a place. It is assumed to cover any method
// header or condition.
const syntaxContext = 50

func (f sourceFile) codeAbove(at int) codeLines {
	return f.code(span{from: max(0, at-syntaxContext), to: at})
}

func (f sourceFile) codeFrom(at int) codeLines {
	return f.code(span{from: at, to: min(len(f.lines), at+syntaxContext)})
}

// unclosedBracket returns the offset of the innermost bracket that is still open at the end of text, or -1.
func unclosedBracket(text string) int {
	depth := 0
	for i, char := range slices.Backward([]byte(text)) {
		switch char {
		case ')', '}':
			depth++
		case '(', '{':
			if depth == 0 {
				return i
			}
			depth--
		}
	}
	return -1
}

// isUnfinished reports whether the code ends within an expression, with an annotation, or with the header of a body
// without braces.
func (c codeLines) isUnfinished() bool {
	if len(c) == 0 {
		return false
	}
	last := c[len(c)-1]
	if unfinishedEnd.MatchString(last) || c.endsWithAnnotation() {
		return true
	}

	text := strings.Join(c, "\n")
	if open := unclosedBracket(text); open >= 0 && text[open] == '(' {
		return true
	}
	return c.endsWithCondition()
}

// endsWithCondition reports whether the code ends with the condition of a branch or a loop.
func (c codeLines) endsWithCondition() bool {
	// The condition of a do-while loop ends its statement.
	text := strings.Join(c, "\n")
	inside, keyword := text[:len(text)-1], conditionKeyword
	if strings.HasSuffix(text, "}") {
		keyword = forKeyword // Scala allows braces around the generators
	} else if !strings.HasSuffix(text, ")") || strings.HasPrefix(c[len(c)-1], "} while") {
		return false
	}
	open := unclosedBracket(inside)
	return open >= 0 && keyword.MatchString(inside[:open])
}

func (c codeLines) endsWithAnnotation() bool {
	for i, line := range slices.Backward(c) {
		// Tokenizing is slow, so stop at a line that cannot be a part of an annotation.
		if strings.HasSuffix(line, ";") || strings.Contains(line, "def ") || strings.Contains(line, " var ") {
			return false
		}
		if strings.HasPrefix(line, "@") && openPreamble(strings.Join(c[i:], "\n")) >= 0 {
			return true
		}
	}
	return false
}

// isDependent reports whether the code continues the statement above it.
func (c codeLines) isDependent() bool { return len(c) > 0 && dependentStart.MatchString(c[0]) }

// opensBlock reports whether the code ends inside a bracket that it has opened.
func (c codeLines) opensBlock() bool { return unclosedBracket(strings.Join(c, "\n")) >= 0 }

// addsStatement reports whether a hunk adds a statement or a declaration, rather than a part of an expression.
func addsStatement(match Match) bool {
	body := newSourceFile("", []byte(Fill(match.Body, match.Fragment)))
	code := body.code(body.whole())
	if match.Op != Replace && len(code) > 0 && !code.isDependent() {
		code = append(code, Placeholder) // upstream's next line
	}

	for end := 1; end < len(code); end++ {
		head := code[:end]
		if !head.opensBlock() && !head.isUnfinished() && !code[end:].isDependent() {
			return true
		}
	}
	return false
}

// allowsStatement reports whether a statement that is added at match would be in the same block as the anchored code.
func (f sourceFile) allowsStatement(match Match) bool {
	if match.Op == Before {
		return f.isBetweenStatements(match.Start - 1)
	}

	last := match.End - 1
	line := f.code(span{from: last, to: match.End})
	if match.Op == After {
		if !f.isBetweenStatements(match.End) {
			return false
		}
		if line.opensBlock() {
			return true
		}
	}

	// The hunk extends the anchored statement, which must not be the whole body of a method, a branch or a loop.
	isOneLineBody := len(line) == 1 && bodyHeader.MatchString(line[0]) && !line.opensBlock()
	above := f.codeAbove(f.startOfStatement(last))
	return !isOneLineBody && (above.endsWithAnnotation() || !above.isUnfinished())
}

// BodyWithoutBraces returns the lines of the statement that begins at a 1-based line of src, if it is the whole body of
// a branch, a loop or a Scala method, and braces can be put around it. Otherwise, it returns nil.
func BodyWithoutBraces(src []byte, line int) []string {
	f := newSourceFile("", src)
	body := f.bodyFrom(line - 1)
	if body == (span{}) {
		return nil
	}
	return f.lines[body.from:body.to]
}

var (
	bodyKeyword = regexp.MustCompile(`(?:\belse|\bdef\s.*=)$`)
	elseKeyword = regexp.MustCompile(`^else\b`)
)

// bodyFrom returns the body without braces that begins at the line with the given index, or an empty span.
func (f sourceFile) bodyFrom(from int) span {
	above, first := f.codeAbove(from), f.code(span{from: from, to: from + 1})
	if len(above) == 0 || len(first) == 0 || first.isDependent() {
		return span{}
	}
	if !above.endsWithCondition() && !bodyKeyword.MatchString(above[len(above)-1]) {
		return span{}
	}

	indent := f.indent(from)
	for _, last := range f.indexes(span{from: from, to: len(f.lines)}, isNotBlank) {
		// The statement will be indented further, which would change a literal of several lines.
		if !strings.HasPrefix(f.lines[last], indent) || strings.Contains(f.lines[last], `"""`) {
			break
		}
		body := span{from: from, to: last + 1}
		if code := f.code(body); !code.opensBlock() && !code.isUnfinished() && !f.isContinued(body) {
			return body
		}
	}
	return span{}
}

// isContinued reports whether the next line is a part of the same statement.
func (f sourceFile) isContinued(statement span) bool {
	next := f.indexes(span{from: statement.to, to: len(f.lines)}, isNotBlank)
	if len(next) > 0 && len(f.indent(next[0])) > len(f.indent(statement.from)) {
		return true
	}
	below := f.codeFrom(statement.to)
	if len(below) > 0 && elseKeyword.MatchString(below[0]) {
		return f.code(statement).awaitsElse()
	}
	return below.isDependent()
}

// awaitsElse reports whether the code has an if, outside brackets, to which a following else would belong.
func (c codeLines) awaitsElse() bool {
	open, depth := 0, 0
	for _, token := range preambleToken.FindAllString(strings.Join(c, "\n"), -1) {
		switch {
		case token == "(" || token == "{":
			depth++
		case token == ")" || token == "}":
			depth--
		case token == "if" && depth == 0:
			open++
		case token == "else" && depth == 0:
			open--
		}
	}
	return open > 0
}

// bodyAt returns the body without braces to which match would add a statement, or an empty span.
func (f sourceFile) bodyAt(match Match) span {
	at := match.Line() - 1
	if body := f.bodyFrom(at); match.Op == Before || match.Op == Replace && body != (span{}) {
		return body
	}
	for from := at; from >= max(0, at-syntaxContext); from-- {
		if body := f.bodyFrom(from); body.to == at+1 {
			return body
		}
	}
	return span{}
}

// Depth returns by how many the opening brackets in the code of src outnumber the closing ones.
func Depth(src []byte) (depth int) {
	f := newSourceFile("", src)
	for _, line := range f.code(f.whole()) {
		depth += strings.Count(line, "(") + strings.Count(line, "{") - strings.Count(line, ")") - strings.Count(line, "}")
	}
	return depth
}

// isBetweenStatements reports whether a statement can be inserted in front of the line with the given index.
func (f sourceFile) isBetweenStatements(at int) bool {
	return !f.codeAbove(at).isUnfinished() && !f.codeFrom(at).isDependent()
}

// startOfStatement returns the index of the first line of the statement that ends at line last. It follows brackets and
// chained calls.
func (f sourceFile) startOfStatement(last int) int {
	unopened := 0
	for at := last; at > 0; at-- {
		line := f.code(span{from: at, to: at + 1})
		if len(line) == 0 {
			continue
		}

		unopened += strings.Count(line[0], ")") + strings.Count(line[0], "}")
		unopened -= strings.Count(line[0], "(") + strings.Count(line[0], "{")
		if unopened <= 0 && !line.isDependent() {
			return at
		}
	}
	return 0
}

var (
	preambleToken = regexp.MustCompile(
		`(?s:""".*?(?:"""|$)|/\*.*?(?:\*/|$))|` + literalOrComment.String() + `|@[\w.]*|\w+|\S`)
)

// openPreamble looks for a preamble, the doc comment and annotations of a declaration, at the end of text. It returns
// the index of the preamble's first line, or -1 if there is none or the declaration has already begun.
func openPreamble(text string) int {
	start := -1
	depth := 0 // of the brackets around an annotation's arguments
	for _, at := range preambleToken.FindAllStringIndex(text, -1) {
		token := text[at[0]:at[1]]
		switch {
		case start < 0:
			lineStart := strings.LastIndexByte(text[:at[0]], '\n') + 1
			beginsLine := strings.TrimSpace(text[lineStart:at[0]]) == ""
			if beginsLine && (token[0] == '@' || strings.HasPrefix(token, "/**")) {
				start = strings.Count(text[:lineStart], "\n")
			}
		case token == "(" || token == "[":
			depth++
		case depth > 0 && (token == ")" || token == "]"):
			depth--
		case depth == 0 && token[0] != '@' && !isComment(token) && !modifiers.MatchString(token+" "):
			start = -1
		}
	}
	return start
}
