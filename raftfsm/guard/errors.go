package guard

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
)

// Reason identifies why a data directory was rejected. The constants below are its only values.
type Reason string

// The reasons for rejecting a data directory.
const (
	// ReasonLocked means that another process has the directory open.
	ReasonLocked Reason = "locked"
	// ReasonAmnesia means that a member has used the directory, but its log is missing.
	ReasonAmnesia Reason = "amnesia"
	// ReasonForeign means that the data has no identity file, or that its store ID differs from the identity file's.
	ReasonForeign Reason = "foreign"
	// ReasonName means that the directory belongs to a member with a different name.
	ReasonName Reason = "name"
	// ReasonCluster means that the directory belongs to a member of a different cluster.
	ReasonCluster Reason = "cluster"
	// ReasonDamaged means that a file is damaged.
	ReasonDamaged Reason = "damaged"
	// ReasonRecovery means that a recovery of the directory was started but not finished.
	ReasonRecovery Reason = "recovery"
	// ReasonCopy means that a snapshot was copied or renamed. The other files may be intact.
	ReasonCopy Reason = "copy"
	// ReasonInaccessible means that a file could not be examined, for a reason that says nothing about its contents.
	ReasonInaccessible Reason = "inaccessible"
)

// environmentErrors come from the permissions, the mount or the resources of the process. They are no evidence of damage.
var environmentErrors = []error{
	syscall.EACCES, syscall.EPERM, syscall.EROFS, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOSPC, syscall.EDQUOT,
}

// rejoinAdvice explains how to bring back a member whose stored state cannot be trusted.
const rejoinAdvice = "if all other members are up and ready (check /readyz on each), move this data directory aside, " +
	"restart the member with the same name and HOLT_REPLACE=true, and keep the other members running until it has caught up; " +
	"if this is the only member, move the directory aside and restore the data from a backup"

// advice returns the steps that an operator should take for this reason.
func (r Reason) advice() string {
	switch r {
	case ReasonLocked:
		return "stop the other process, or give this member its own data directory"
	case ReasonForeign:
		return "point this member at its own data directory; " +
			"if this member has never run, move the directory aside and start the member again; otherwise, " + rejoinAdvice
	case ReasonName, ReasonCluster:
		return "start the member with the name and cluster that the directory belongs to, or give this member its own data directory"
	case ReasonRecovery:
		return "run holt recover again on this data directory to finish the recovery"
	case ReasonCopy:
		return "move that copy out of the data directory, keep everything else, and try again; " +
			"if it is a snapshot that was renamed, give it its original name instead"
	case ReasonInaccessible:
		return "keep the data directory, remove the cause of this error, and try again"
	default:
		return rejoinAdvice
	}
}

// adviceSeparator separates the problem from the advice in an error message.
const adviceSeparator = "; what to do: "

// StoreError explains why a member must not start with a data directory, and how to fix the problem.
type StoreError struct {
	Reason Reason
	Path   string // the file or directory that was rejected
	Detail string // a description of the problem
	Advice string // the steps for the operator
	Err    error  // the underlying error, or nil
}

func refuse(reason Reason, path string, cause error, format string, args ...any) *StoreError {
	if reason == ReasonDamaged && slices.ContainsFunc(environmentErrors, func(err error) bool { return errors.Is(cause, err) }) {
		return refuse(ReasonInaccessible, path, cause, "the data cannot be accessed")
	}
	return &StoreError{Reason: reason, Path: path, Detail: fmt.Sprintf(format, args...), Advice: reason.advice(), Err: cause}
}

func (e *StoreError) Error() string {
	s := e.Path + ": " + e.Detail
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s + adviceSeparator + e.Advice
}

// Unwrap returns the underlying error.
func (e *StoreError) Unwrap() error { return e.Err }

// Damaged returns a *StoreError with ReasonDamaged for the file or directory at path. The cause may be nil. If it is
// no evidence of damage, such as a missing permission, the reason is ReasonInaccessible instead.
func Damaged(path string, cause error, format string, args ...any) *StoreError {
	return refuse(ReasonDamaged, path, cause, format, args...)
}

// EvidenceOfDamage returns the problem that a *StoreError describes, without the advice, which is meant for a start. It
// returns nil for an error that says nothing about the contents of a file.
func EvidenceOfDamage(err error) error {
	refused, ok := errors.AsType[*StoreError](err)
	if !ok || refused.Reason == ReasonInaccessible {
		return nil
	}
	return fmt.Errorf("%s: %s", refused.Path, refused.Detail)
}
