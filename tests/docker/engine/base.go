package engine

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"holt/tests/harness"
)

// certificates is the path of the CA bundle on Debian and in the Go images.
const certificates = "/etc/ssl/certs/ca-certificates.crt"

// programs lists the commands other than go that the Dockerfile's build stage runs.
var programs = []string{"sh", "mkdir", "cp", "chmod", "find", "touch", "cat", "sed", "sort"}

// importBase creates a substitute for the Dockerfile's base image.
func (e *Engine) importBase() error {
	name, err := e.baseName()
	if err != nil {
		return err
	}
	proxy, err := e.modules()
	if err != nil {
		return err
	}
	goroot, err := e.golang(nil, "env", "GOROOT")
	if err != nil {
		return err
	}
	compiled, err := e.compiled()
	if err != nil {
		return err
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(writeBase(w, goroot, proxy, compiled)) }()
	cmd := exec.Command("docker", "import", "--change", "ENV PATH=/usr/local/go/bin:/usr/bin:/bin", "--change", "ENV GOPROXY=file:///proxy",
		"--change", "ENV GOSUMDB=off", "--change", "ENV GOPATH=/go", "--change", "ENV HOME=/root",
		"--change", fmt.Sprintf("ENV GOFLAGS=%q", harness.GoFlags), "--change", "ENV GOGC=400", "-", name)
	cmd.Env, cmd.Stdin = e.env, r
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("importing the stand-in for %s: %w\n%s", name, err, out)
	}
	return os.RemoveAll(proxy)
}

// compiled returns the files in Go's build cache that hold holt's packages, compiled with the same flags as in the
// Dockerfile. With these files, an image build only has to link. If Go changes its cache layout, builds become slower
// but remain correct.
func (e *Engine) compiled() ([]string, error) {
	list, err := e.golang(harness.GoEnv(), "list", "-deps", "-export", "-f={{.Export}}", "./cmd/holt")
	if err != nil {
		return nil, err
	}
	files := strings.Split(list, "\n")
	wanted := map[string]bool{}
	for _, file := range files {
		wanted[filepath.Base(file)] = true
	}
	actions, err := filepath.Glob(filepath.Join(files[0], "..", "..", "*", "*-a"))
	for _, action := range actions {
		entry, _ := os.ReadFile(action) // The fields are version, action, output, size and time. A deleted entry is not needed.
		if f := strings.Fields(string(entry)); len(f) > 2 && wanted[f[2]+"-d"] {
			files = append(files, action)
		}
	}
	return files, err
}

// baseName returns the name of the base image of the Dockerfile's first stage.
func (e *Engine) baseName() (string, error) {
	b, err := os.ReadFile(filepath.Join(e.Root, "Dockerfile"))
	if err != nil {
		return "", err
	}
	version := regexp.MustCompile(`(?m)^ARG GO_VERSION=(\S+)$`).FindSubmatch(b)
	from := regexp.MustCompile(`(?m)^FROM (\S+) AS build$`).FindSubmatch(b)
	if version == nil || from == nil {
		return "", errors.New("the Dockerfile has no line FROM … AS build, or no ARG GO_VERSION before it")
	}
	return strings.ReplaceAll(string(from[1]), "${GO_VERSION}", string(version[1])), nil
}

// golang runs the go command in the repository.
func (e *Engine) golang(env []string, args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env = e.Root, append(os.Environ(), env...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}

// modules returns a directory that contains the modules required by go.mod, laid out as a module proxy. It takes them
// from the local module cache when possible.
func (e *Engine) modules() (string, error) {
	cache, err := e.golang(nil, "env", "GOMODCACHE")
	if err != nil {
		return "", err
	}
	proxies, err := e.golang(nil, "env", "GOPROXY")
	if err != nil {
		return "", err
	}
	mine := filepath.Join(e.dir, "modules")
	_, err = e.golang([]string{"GOMODCACHE=" + mine, "GOFLAGS=-modcacherw", "GOPROXY=file://" + filepath.Join(cache, "cache/download") + "," + proxies},
		"mod", "download")
	return filepath.Join(mine, "cache/download"), err
}

// writeBase writes the root file system of the substitute base image as a tar archive.
func writeBase(w io.Writer, goroot, proxy string, compiled []string) error {
	a := archive{tar.NewWriter(w), map[string]bool{}}
	if err := a.link("lib", "usr/lib", "lib64", "usr/lib64", "bin", "usr/bin"); err != nil {
		return err
	}
	for _, name := range programs {
		if err := a.program(name); err != nil {
			return err
		}
	}
	if err := a.file(certificates, certificates); err != nil {
		return fmt.Errorf("%w (Debian's package ca-certificates has it)", err)
	}
	for _, part := range []string{"VERSION", "go.env", "bin", "lib", "pkg", "src"} {
		if err := a.tree(filepath.Join(goroot, part), "/usr/local/go/"+part); err != nil {
			return err
		}
	}
	if err := a.tree(proxy, "/proxy"); err != nil {
		return err
	}
	for _, file := range compiled {
		if err := a.file(file, filepath.Join("/root/.cache/go-build", filepath.Base(filepath.Dir(file)), filepath.Base(file))); err != nil {
			return err
		}
	}
	if err := a.w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "tmp/", Mode: 0o1777}); err != nil {
		return err
	}
	return a.w.Close()
}

// archive is a tar writer that skips duplicate files.
type archive struct {
	w    *tar.Writer
	seen map[string]bool
}

// link adds symbolic links, given as pairs of name and target.
func (a archive) link(pairs ...string) error {
	for i := 0; i < len(pairs); i += 2 {
		if err := a.w.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: pairs[i], Linkname: pairs[i+1], Mode: 0o777}); err != nil {
			return err
		}
	}
	return nil
}

// program adds a program from the host together with its shared libraries.
func (a archive) program(name string) error {
	path, err := exec.LookPath(name)
	if err != nil {
		return err
	}
	out, err := exec.Command("ldd", path).Output()
	if err != nil {
		return fmt.Errorf("ldd %s: %w", path, err)
	}
	for word := range strings.FieldsSeq(string(out)) {
		if filepath.IsAbs(word) {
			if err := a.file(word, word); err != nil {
				return err
			}
		}
	}
	return a.file(path, "/bin/"+name)
}

// tree adds a directory tree. It omits tests, test data and the top-level cmd directory, which are needed only to
// develop Go itself.
func (a archive) tree(from, to string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		switch {
		case d.IsDir() && (d.Name() == "testdata" || rel == "cmd"):
			return filepath.SkipDir
		case d.IsDir(), strings.HasSuffix(d.Name(), "_test.go"):
			return nil
		}
		return a.file(path, filepath.Join(to, rel))
	})
}

// file adds a file, following symbolic links. Files in /bin, /lib and /lib64 are stored in the corresponding directory
// under /usr.
func (a archive) file(from, to string) error {
	for _, top := range []string{"/bin/", "/lib/", "/lib64/"} {
		if strings.HasPrefix(to, top) {
			to = "/usr" + to
		}
	}
	if a.seen[to] {
		return nil
	}
	a.seen[to] = true
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	h := &tar.Header{Typeflag: tar.TypeReg, Name: strings.TrimPrefix(to, "/"), Mode: int64(info.Mode().Perm()), Size: info.Size(), ModTime: info.ModTime()}
	if err := a.w.WriteHeader(h); err != nil {
		return err
	}
	_, err = io.Copy(a.w, f)
	return err
}
