package render

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// equivalents says what to write in place of the functions of consul-template, confd and Sprig that holt does not have.
var equivalents = []struct{ names, advice string }{
	{"key getv cgetv mustKey", "use get PATH, or get PATH DEFAULT"},
	{"keyOrDefault", "use get PATH DEFAULT"},
	{"keyExists", "use exists PATH"},
	{"gets getvs cgets cgetvs safeLs", "use ls PATH, whose entries have .Name, .Path and .Data"},
	{"lsdir", "use ls PATH, and ls .Path to find the entries that have children"},
	{"explode explodeMap", "use document PATH"},
	{"squote", "use shellQuote VALUE"},
	{"safeTree byKey", "use tree PATH, whose entries have .Name, .Path and .Data"},
	{"service services connect node nodes", "use ls PATH on the znodes that 'holt register' creates"},
	{"secret secrets cget", "use get PATH, and protect the znode with an ACL"},
	{"getenv envOrDefault mustEnv expandenv", "use env NAME, or env NAME | default VALUE"},
	{"parseJSON jsonArray fromJson mustFromJson", "use json TEXT"},
	{"toJson toRawJson toUnescapedJSON quote", "use toJSON VALUE"},
	{"toPrettyJson toUnescapedJSONPretty", "use toJSONPretty VALUE"},
	{"toYAML toYaml", "use toJSON VALUE, since JSON is valid YAML"},
	{"atoi int int64 parseUint", "use parseInt TEXT"},
	{"float64", "use parseFloat TEXT"},
	{"toString", "use print VALUE"},
	{"upper", "use toUpper TEXT"},
	{"lower", "use toLower TEXT"},
	{"trimSpace", "use trim TEXT"},
	{"replace", "use replaceAll OLD NEW TEXT"},
	{"regexMatch", "use match REGEXP TEXT, which must match the whole text"},
	{"splitList", "use split SEPARATOR TEXT"},
	{"in has containsAll containsAny containsNone containsNotAll", "use contains ITEM LIST"},
	{"nindent", "use indent N TEXT on a new line"},
	{"b64enc", "use base64Encode TEXT"},
	{"b64dec", "use base64Decode TEXT"},
	{"sha256sum", "use sha256Hex TEXT"},
	{"subtract", "use sub A B, which is A minus B"},
	{"multiply", "use mul A B"},
	{"loop seq until", "use range N, which counts from 0"},
	{"coalesce", "use VALUE | default FALLBACK"},
	{"executeTemplate", "use the template action"},
	{"scratch", "use a variable, as in $name := VALUE"},
	{"datetime timestamp now", "the time is not available, because the file would change at every render"},
	{"file fileExists plugin sockaddr lookupIP lookupIPV4 lookupIPV6 lookupSRV getHostByName",
		"a template reads only znodes and the environment, so pass the value in a variable and use env NAME"},
}

// undefinedFunction matches the error of text/template for an unknown function, which has no type of its own.
var undefinedFunction = regexp.MustCompile(`function "(\w+)" not defined$`)

// withEquivalent adds advice to a parse error that is about an unknown function.
func withEquivalent(err error) error {
	match := undefinedFunction.FindStringSubmatch(err.Error())
	if match == nil {
		return err
	}
	for _, e := range equivalents {
		if slices.Contains(strings.Fields(e.names), match[1]) {
			return fmt.Errorf("%w; %s", err, e.advice)
		}
	}
	return err
}
