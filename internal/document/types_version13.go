package document

import (
	"holt/raftfsm/spelling"
	"holt/raftfsm/znode"
)

// This file serves only a cluster below znode.DeclaredTypeRules. Delete it once command.OldestVersion is 14.

// version13 is the part of a Tree that lets it be written as in the previous release.
type version13 struct {
	slashError               error
	allowsValuesOverMappings bool
}

// UndecidedSlashes replaces the default of Options.Slashes while the cluster's version is unknown. A key with a slash is split,
// with a warning. From version 14 on, the caller must refuse a source that has a SlashError.
const UndecidedSlashes Slashes = "undecided"

func (b *Builder) postponeSlashError(f field) {
	b.warnOfSlash(f)
	if b.version13.slashError == nil {
		b.version13.slashError = slashError(f)
	}
}

// SlashError returns the error that UndecidedSlashes has kept Parse from returning, or nil.
func (t *Tree) SlashError() error { return t.version13.slashError }

// AllowValuesOverMappings makes the plans for the source only warn of a value in place of a mapping whose keys stay. It reports
// whether they would have refused one until now.
func (t *Tree) AllowValuesOverMappings() (wasRefused bool) {
	wasRefused = !t.version13.allowsValuesOverMappings
	t.version13.allowsValuesOverMappings = true
	return wasRefused
}

// DropDeclarations makes the plans for the source declare no type. It reports whether they could have declared one.
func (t *Tree) DropDeclarations() (hadAny bool) {
	for i := range t.Znodes {
		z := &t.Znodes[i]
		hadAny = hadAny || z.declares
		z.declares = false
		if z.meant == znode.ListType && !spelling.IsListOf(z.Data, spelling.IsSafeNumber) {
			z.imposed = znode.StringType // The previous release reads such a list as a string.
			z.statesType = false
		}
	}
	return hadAny
}

// TypeForText returns the Op.Type for text that states no type, and that replaces a value with the given recorded type. A boolean
// stays a boolean if the text is a word such as off, and a number stays a number if the text has the line break of echo.
//
// A recorded type outlasts later writes, and would let the version 1.10 be read as 1.1. A record that only a line break needs
// therefore ends with the first text that has none, or that looks like a version.
func TypeForText(old string, recorded znode.Type, text string) znode.Type {
	switch {
	case HasProvisionalType(old, recorded) && !needsProvisionalType(text):
		return znode.InferredType
	case !DependsOnOldType(text):
		return znode.NoType
	}
	switch was := ScalarType(old, recorded); {
	case was == znode.BooleanType && isSwitchWord(text):
		return znode.BooleanType
	case was == znode.NumberType && needsProvisionalType(text):
		return znode.NumberType
	case was == znode.NumberType && recorded == znode.NoType && spelling.IsVersionLike(text):
		return znode.InferredType // The caller may not have seen a provisional type yet.
	}
	return znode.NoType
}

// ScalarType is like TypeOf for a boolean or a number. It returns NoType for any other value, and never examines a long one.
func ScalarType(data string, recorded znode.Type) znode.Type {
	if len(data) > spelling.MaxNumberBytes+len("\r\n") {
		return znode.NoType
	}
	if t := TypeOf(data, recorded); t == znode.BooleanType || t == znode.NumberType {
		return t
	}
	return znode.NoType
}

// DependsOnOldType reports whether TypeForText can give the text a type even if the old value has no provisional one.
func DependsOnOldType(text string) bool { return NeedsOldType(text) || spelling.IsVersionLike(text) }

// NeedsOldType reports whether text is a string unless it replaces a boolean or a number.
func NeedsOldType(text string) bool { return isSwitchWord(text) || isEchoedNumber(text) }

// HasProvisionalType reports whether a value is a number whose type may have been recorded only because of its line break.
func HasProvisionalType(data string, recorded znode.Type) bool {
	return recorded == znode.NumberType && needsProvisionalType(data)
}

// isSwitchWord reports whether text is read as a boolean only with a recorded type.
func isSwitchWord(text string) bool {
	return Fits(text, znode.BooleanType) && text != "true" && text != "false"
}

// isEchoedNumber reports whether text is a safe number in JSON with a final line break.
func isEchoedNumber(text string) bool {
	number := spelling.TrimLineBreak(text)
	return len(number) < len(text) && spelling.IsSafeNumber(number)
}

// needsProvisionalType reports whether text is a number with a final line break, and is unlike a version.
func needsProvisionalType(text string) bool {
	return isEchoedNumber(text) && !spelling.IsVersionLike(text)
}
