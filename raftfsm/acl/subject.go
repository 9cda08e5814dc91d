package acl

import (
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"
)

// subjectKeywords maps attribute OIDs to their RFC 2253 keywords. Other attributes are written as numeric OIDs.
var subjectKeywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// attribute is one attribute of a distinguished name.
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is a relative distinguished name, which usually has one attribute. The suffix of the type's name makes
// encoding/asn1 parse it as a SET.
type attributeSET []attribute

// SubjectID returns the identity for a certificate subject (x509.Certificate.RawSubject). The components are written in
// reverse order, as in CN=bob,O=Example. The format matches ZooKeeper's X509AuthenticationProvider, which uses Java's
// X500Principal.getName, so that imported ACLs keep working.
func SubjectID(subject []byte) (ID, error) {
	var steps []attributeSET
	if rest, err := asn1.Unmarshal(subject, &steps); err != nil || len(rest) > 0 {
		return ID{}, errors.New("the certificate's subject cannot be parsed")
	}
	if len(steps) == 0 {
		return ID{}, errors.New("the certificate has no subject, so it does not identify a caller")
	}
	var names []string
	for _, step := range slices.Backward(steps) {
		var parts []string
		for _, a := range step {
			parts = append(parts, a.String())
		}
		names = append(names, strings.Join(parts, "+"))
	}
	name := strings.Join(names, ",")
	if strings.ContainsRune(name, utf8.RuneError) {
		return ID{}, errors.New("the certificate's subject is not valid UTF-8, so it could be confused with another subject")
	}
	return ID{X509, name}.normalize()
}

// String formats the attribute according to RFC 2253, as Java does.
func (a attribute) String() string {
	name, known := subjectKeywords[a.Type.String()]
	text, isText := a.text()
	if !known || !isText {
		if !known {
			name = a.Type.String()
		}
		return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	return name + "=" + escapeSubject(text)
}

// tagUniversalString is the ASN.1 tag of UniversalString, for which encoding/asn1 has no constant.
const tagUniversalString = 28

// text returns the value and reports whether it has a string type. Like Java, it uses the raw bytes whatever the string
// type is.
func (a attribute) text() (string, bool) {
	switch a.Value.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagT61String, asn1.TagGeneralString, asn1.TagBMPString, tagUniversalString:
		return string(a.Value.Bytes), a.Value.Class == asn1.ClassUniversal
	}
	return "", false
}

func escapeSubject(text string) string {
	var b strings.Builder
	last := len(strings.TrimRight(text, " "))
	leading := len(text) - len(strings.TrimLeft(text, " "))
	for i, r := range text {
		switch {
		case r == 0:
			b.WriteString(`\00`)
			continue
		case strings.ContainsRune(`,=+<>#;"\`, r), r == ' ' && (i < leading || i >= last):
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}
