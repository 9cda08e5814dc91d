package guard

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"holt/internal/base/filename"
)

const (
	// maxFindings is the maximum number of inconsistencies that CheckFile reports.
	maxFindings = 5
	// maxChildOutput is the number of bytes of the child's output that CheckInChild keeps.
	maxChildOutput = 4 << 10
)

// CheckFile reads every page of the raft.db at path and returns a *StoreError if it finds damage. A damaged list of free
// pages makes bbolt panic in its own goroutine, where the panic cannot be recovered, so run CheckFile in a child process
// with CheckInChild.
//
// A missing, empty or locked file passes, because OpenStore reports those cases more precisely. The contents of entries
// are not checked here; they are verified when they are read.
func CheckFile(path string) error {
	size, err := fileSize(path)
	if err != nil || size == 0 {
		return err
	}
	m, err := readCurrentMeta(path)
	if err != nil {
		return err
	}
	lock, err := lockDirectoryOf(path)
	if _, refused := errors.AsType[*StoreError](err); refused {
		return nil // The directory is in use.
	} else if err != nil {
		return err
	}
	defer lock.Close()
	_, err = inspectBolt(path)
	if refused, ok := errors.AsType[*StoreError](err); ok && refused.Reason == ReasonLocked {
		return nil
	}
	if err != nil || m.freelist == noFreelist {
		return err
	}
	return checkFreelist(path)
}

// checkFreelist runs bbolt's own check, which compares the list of free pages with the pages in use. holt does not store
// that list, but bbolt's tools do.
func checkFreelist(path string) error {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout, FreelistType: bbolt.FreelistMapType})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil
	}
	if err != nil {
		return refuse(ReasonDamaged, path, err, "the database cannot be opened")
	}
	var findings []string
	err = db.View(func(tx *bbolt.Tx) error {
		for finding := range tx.Check() { // Drain the channel, or the goroutine that fills it leaks.
			if len(findings) < maxFindings {
				findings = append(findings, finding.Error())
			}
		}
		return nil
	})
	err = errors.Join(err, db.Close())
	if err != nil || len(findings) > 0 {
		return refuse(ReasonDamaged, path, err, "the database has damaged pages: %s", strings.Join(findings, "; "))
	}
	return nil
}

// CheckFolder runs the checks of OpenStore on an existing data directory, and then calls the functions in more. It does not
// upgrade the directory, so the version that wrote it can still open it. A directory from before the journal has no Store,
// so it gets only the checks of OpenStore.
func CheckFolder(dir string, more ...func(*Store) error) error {
	have, err := readIdentity(filename.Join(dir, IdentityFile))
	if err != nil {
		return err
	}
	if have == nil {
		return fmt.Errorf("%s is not a member's data directory: it contains no %s", dir, IdentityFile)
	}
	if err := checkIdentity(dir, *have, Identity{}); err != nil {
		return err
	}
	db, err := openLog(osFiles{}, dir, *have)
	if err != nil {
		return err
	}
	if !have.journaled {
		return db.Close()
	}
	store, err := assembleStore(osFiles{}, dir, db, *have)
	if err != nil {
		return err
	}
	for _, check := range more {
		if err := check(store); err != nil {
			return errors.Join(err, store.Close())
		}
	}
	return store.Close()
}

// CheckInChild runs cmd, which must call CheckFile(path) and, if that fails, print the error and exit with a nonzero
// status. If the child fails in any way, CheckInChild returns a *StoreError that quotes its output. Any other type of
// error means that the child could not be started.
func CheckInChild(cmd *exec.Cmd, path string) error {
	out := &prefixWriter{limit: maxChildOutput}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the integrity check of %s: %w", path, err)
	}
	err := cmd.Wait()
	if err == nil {
		return nil
	}
	output, _, _ := strings.Cut(string(out.kept), "\n\ngoroutine ") // A stack trace does not help an operator.
	problem, advice, _ := strings.Cut(strings.TrimSpace(output), adviceSeparator)
	if strings.HasPrefix(advice, rejoinAdvice) || crashOnDamage.MatchString(problem) {
		return refuse(ReasonDamaged, path, err, "the file seems damaged: its integrity check failed: %s", problem)
	}
	return refuse(ReasonInaccessible, path, err, "the integrity check could not be completed: %s", cmp.Or(problem, "no output"))
}

// crashOnDamage matches the ways in which a damaged file crashes bbolt. A process that lacks memory or is killed ends differently.
var crashOnDamage = regexp.MustCompile(`(?m)^(panic: |fatal error: (fault|stack overflow))`)

// prefixWriter keeps the first limit bytes that are written to it and discards the rest.
type prefixWriter struct {
	limit int
	kept  []byte
}

func (h *prefixWriter) Write(p []byte) (int, error) {
	h.kept = append(h.kept, p[:min(len(p), h.limit-len(h.kept))]...)
	return len(p), nil
}
