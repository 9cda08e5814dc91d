// Package filename builds file names without changing which file they refer to.
//
// Package path/filepath shortens "link/../file" to "file", whereas the kernel follows the link first and then goes to the
// parent of its target. The functions here keep such a "..", so a name means the same to holt as to any other program.
// Windows itself removes ".." by the text of a name, so there they behave like those of path/filepath.
package filename

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// lexical is true if the operating system removes ".." before it follows links.
const lexical = runtime.GOOS == "windows"

// Clean removes "." and redundant separators from name. Unlike filepath.Clean, it keeps "..".
func Clean(name string) string {
	if lexical {
		return filepath.Clean(name)
	}
	elements := slices.DeleteFunc(strings.Split(name, "/"), func(e string) bool { return e == "" || e == "." })
	cleaned := strings.Join(elements, "/")
	if filepath.IsAbs(name) {
		return "/" + cleaned
	}
	return cmp.Or(cleaned, ".")
}

// Join returns the name of a file below dir. Unlike filepath.Join, it keeps "..".
func Join(dir string, elements ...string) string {
	all := append([]string{cmp.Or(dir, ".")}, elements...)
	if lexical {
		return filepath.Join(all...)
	}
	return Clean(strings.Join(all, "/"))
}

// Dir returns name without its last element. Unlike filepath.Dir, it keeps ".." in the rest.
func Dir(name string) string {
	if lexical {
		return filepath.Dir(name)
	}
	dir, _ := filepath.Split(name)
	return Clean(dir)
}

// Abs returns an absolute name for the same file, which need not exist. It resolves no link in name, so the result
// follows a later change of such a link.
func Abs(name string) (string, error) {
	if lexical {
		return filepath.Abs(name)
	}
	if filepath.IsAbs(name) {
		return name, nil
	}
	rest := Clean(name) + "/"
	getwd := os.Getwd
	if strings.HasPrefix(rest, "../") {
		getwd = syscall.Getwd // os.Getwd prefers $PWD, which may contain links.
	}
	dir, err := getwd()
	if err != nil {
		return "", err
	}
	for strings.HasPrefix(rest, "../") { // The result stays valid if the working directory is removed.
		dir = Dir(dir)
		rest = strings.TrimPrefix(rest, "../")
	}
	if strings.HasSuffix(name, "/") { // Such a name cannot refer to a regular file.
		return Join(dir, rest) + "/", nil
	}
	return Join(dir, rest), nil
}

// ResolveParents returns a name for the same file that is safe to pass to a library that uses path/filepath. It resolves
// the part of name up to the last "..", which must exist.
func ResolveParents(name string) (string, error) {
	last := strings.LastIndex(name+"/", "/../")
	if lexical || last < 0 {
		return name, nil
	}
	end := last + len("/..")
	dir, err := filepath.EvalSymlinks(name[:end])
	if err != nil {
		return "", err
	}
	return Join(dir, name[end:]), nil
}
