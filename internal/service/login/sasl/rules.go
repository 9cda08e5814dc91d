package sasl

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"
)

// Names turns Kerberos principals into the names that ACLs match, as ZooKeeper does.
type Names struct {
	// Rules give the short name of a principal. The zero value is the single rule DEFAULT.
	Rules Rules
	// RemoveHost and RemoveRealm keep the host and the realm of a principal from being appended to its short name.
	RemoveHost, RemoveRealm bool
}

// principal is the name of a Kerberos client.
type principal struct {
	components []string // the user or service, and optionally a host
	realm      string
}

func (p principal) String() string { return strings.Join(p.components, "/") + "@" + p.realm }

// of returns the name of a client that has a ticket for a service in localRealm.
func (n Names) of(p principal, localRealm string) (string, error) {
	if len(p.components) == 0 || len(p.components) > 2 {
		return "", errors.New("a principal must have one or two components")
	}
	for _, part := range append([]string{p.realm}, p.components...) {
		if !isSimpleName(part) { // The principal could otherwise pass for another one.
			return "", errors.New("a part of the principal is empty, or contains / or @")
		}
	}
	if p.components[0] == "WELLKNOWN" {
		return "", errors.New("an anonymous ticket proves no identity")
	}
	name, matches := n.Rules.shortName(p, localRealm)
	switch {
	case matches && name == "":
		return "", errors.New("a rule of HOLT_KERBEROS_RULES gives it an empty short name")
	case !matches || !isSimpleName(name):
		// The whole name includes the realm, so it cannot pass for a user of another realm.
		return p.String(), CheckName(p.String())
	}
	if len(p.components) == 2 && !n.RemoveHost {
		name += "/" + p.components[1]
	}
	if !n.RemoveRealm {
		name += "@" + p.realm
	}
	return name, CheckName(name)
}

func isSimpleName(s string) bool { return s != "" && !strings.ContainsAny(s, "/@") }

// Rules is a list of auth_to_local rules. The first rule that matches a principal gives its short name.
type Rules struct{ list []rule }

// rule is DEFAULT if components is 0, and otherwise RULE:[components:format](filter)s/pattern/replacement/g/L.
type rule struct {
	components  int
	format      string
	filter      *regexp.Regexp // may be nil
	pattern     *regexp.Regexp // may be nil
	replacement string         // a template for Regexp.Expand
	global      bool
	lowerCase   bool
}

var (
	ruleSyntax = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g)?)?/?(L)?`)
	})
	// formatParameter matches $0 for the realm, and $1 and $2 for the components.
	formatParameter = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\d*`) })
	// replacementEscape matches the special sequences in the replacement of Java's Matcher.replaceAll.
	replacementEscape = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\\.|\$\d?`) })
)

// ParseRules parses rules in the syntax of Hadoop and ZooKeeper. They are separated by white space or commas.
func ParseRules(text string) (Rules, error) {
	var rules Rules
	for {
		if text = strings.TrimLeftFunc(text, isRuleSeparator); text == "" {
			return rules, nil
		}
		r, rest, err := cutRule(text)
		if err != nil {
			return Rules{}, fmt.Errorf("rule %d, at %.60q: %w", len(rules.list)+1, text, err)
		}
		rules.list, text = append(rules.list, r), rest
	}
}

func isRuleSeparator(r rune) bool { return r == ',' || unicode.IsSpace(r) }

// cutRule parses the rule at the start of text.
func cutRule(text string) (r rule, rest string, err error) {
	if rest, isDefault := strings.CutPrefix(text, "DEFAULT"); isDefault {
		return r, rest, nil
	}
	m := ruleSyntax().FindStringSubmatch(text)
	if m == nil {
		return r, "", errors.New("expected DEFAULT or RULE:[N:FORMAT](REGEXP)s/PATTERN/REPLACEMENT/")
	}
	r = rule{format: m[2], global: m[6] != "", lowerCase: m[7] != ""}
	if r.components, err = strconv.Atoi(m[1]); err != nil || r.components == 0 {
		return r, "", errors.New("the number of components must be 1 or 2")
	}
	for _, parameter := range formatParameter().FindAllString(r.format, -1) {
		if i, err := strconv.Atoi(parameter[1:]); err != nil || i > r.components {
			return r, "", fmt.Errorf("the format may only refer to $0 through $%d", r.components)
		}
	}
	if hasFilter := strings.HasPrefix(text[strings.IndexByte(text, ']'):], "]("); hasFilter {
		if r.filter, err = regexp.Compile("^(?:" + m[3] + ")$"); err != nil {
			return r, "", fmt.Errorf("the filter must be a regular expression without parentheses: %w", err)
		}
	}
	if m[4] != "" || m[5] != "" {
		if r.pattern, err = regexp.Compile(m[4]); err != nil {
			return r, "", err
		}
		r.replacement, err = translateReplacement(m[5], r.pattern.NumSubexp())
	}
	return r, text[len(m[0]):], err
}

// translateReplacement converts a replacement from Java's syntax to Go's, in which $1x would name a group "1x".
func translateReplacement(java string, groups int) (template string, err error) {
	template = replacementEscape().ReplaceAllStringFunc(java, func(escape string) string {
		if escape[0] == '\\' {
			return strings.ReplaceAll(escape[1:], "$", "$$")
		}
		if group, badNumber := strconv.Atoi(escape[1:]); badNumber != nil || group > groups {
			err = fmt.Errorf("the replacement may only refer to $0 through $%d", groups)
		}
		return "${" + escape[1:] + "}"
	})
	return template, err
}

// shortName returns the result of the first rule that matches p.
func (rules Rules) shortName(p principal, localRealm string) (name string, matches bool) {
	list := rules.list
	if len(list) == 0 {
		list = []rule{{}}
	}
	for _, r := range list {
		if name, matches := r.apply(p, localRealm); matches {
			return name, true
		}
	}
	return "", false
}

func (r rule) apply(p principal, localRealm string) (name string, matches bool) {
	if r.components == 0 {
		return p.components[0], p.realm == localRealm
	}
	if r.components != len(p.components) {
		return "", false
	}
	parameters := append([]string{p.realm}, p.components...)
	name = formatParameter().ReplaceAllStringFunc(r.format, func(parameter string) string {
		i, _ := strconv.Atoi(parameter[1:]) // cutRule has checked the number.
		return parameters[i]
	})
	if r.filter != nil && !r.filter.MatchString(name) {
		return "", false
	}
	name = r.substitute(name)
	if r.lowerCase {
		name = strings.ToLower(name)
	}
	return name, true
}

func (r rule) substitute(name string) string {
	switch {
	case r.pattern == nil:
		return name
	case r.global:
		return r.pattern.ReplaceAllString(name, r.replacement)
	}
	match := r.pattern.FindStringSubmatchIndex(name)
	if match == nil {
		return name
	}
	return string(r.pattern.ExpandString([]byte(name[:match[0]]), r.replacement, name, match)) + name[match[1]:]
}
