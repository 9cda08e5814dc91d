package web

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxBannerRunes is the maximum length of a banner's text.
const MaxBannerRunes = 200

// Banner is a line of text above every view that helps to tell clusters apart. The zero value shows no banner.
type Banner struct {
	Text   string
	Colour Colour
}

// Colour is the name of a banner colour. The available colours are distinct and keep the text readable.
type Colour string

// colours lists the valid colours. The first is the default.
var colours = []Colour{"red", "orange", "green", "blue", "purple", "grey"}

// ParseBanner parses "text" or "colour:text". A prefix that is not a valid colour is part of the text.
func ParseBanner(s string) (Banner, error) {
	b := Banner{Text: s, Colour: colours[0]}
	if word, text, ok := strings.Cut(s, ":"); ok {
		colour := Colour(strings.ToLower(strings.TrimSpace(word)))
		if colour == "gray" {
			colour = "grey"
		}
		if slices.Contains(colours, colour) {
			b = Banner{Text: text, Colour: colour}
		}
	}
	b.Text = strings.TrimSpace(b.Text)
	switch {
	case s == "":
		return Banner{}, nil
	case b.Text == "":
		return Banner{}, fmt.Errorf("the banner %q has no text", s)
	case !utf8.ValidString(b.Text):
		return Banner{}, fmt.Errorf("the banner is not valid UTF-8")
	case utf8.RuneCountInString(b.Text) > MaxBannerRunes:
		return Banner{}, fmt.Errorf("the banner has %d characters, the limit is %d", utf8.RuneCountInString(b.Text), MaxBannerRunes)
	case strings.ContainsFunc(b.Text, unicode.IsControl):
		return Banner{}, fmt.Errorf("the banner contains a control character; it must be a single line")
	}
	return b, nil
}
