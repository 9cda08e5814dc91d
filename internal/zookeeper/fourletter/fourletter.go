// Package fourletter lists the four-letter words, ZooKeeper's administrative commands, that holt's ZooKeeper port supports.
//
// Package server responds to the words, and a test there keeps its table equal to this list. The list is separate so that an import
// can check a zoo.cfg without depending on the server.
package fourletter

import (
	"fmt"
	"slices"
	"strings"
)

// Words returns the supported words in alphabetical order.
func Words() []string {
	return []string{
		"conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro",
		"mntr", "ruok", "srst", "srvr", "stat", "stmk", "wchc", "wchp", "wchs",
	}
}

// Check returns an error unless every item is a supported word or "*", which stands for all of them.
func Check(list ...string) error {
	words := Words()
	for _, word := range list {
		if word != "*" && !slices.Contains(words, word) {
			return fmt.Errorf("%q is not one of the words %s, or *", word, strings.Join(words, ", "))
		}
	}
	return nil
}
