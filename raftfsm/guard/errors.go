package guard

import "fmt"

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
)

// rejoinAdvice explains how to bring back a member whose stored state cannot be trusted.
const rejoinAdvice = "if all other members are up and ready (check /readyz on each), delete this data directory, " +
	"restart the member with the same name, and keep the other members running until it has caught up; " +
	"if this is the only member, restore the data directory from a backup"

// advice returns the steps that an operator should take for this reason.
func (r Reason) advice() string {
	switch r {
	case ReasonLocked:
		return "stop the other process, or give this member its own data directory"
	case ReasonForeign:
		return "point this member at its own data directory; " +
			"if this member has never run, empty the directory and start the member again; otherwise, " + rejoinAdvice
	case ReasonName, ReasonCluster:
		return "start the member with the name and cluster that the directory belongs to, or give this member its own data directory"
	case ReasonRecovery:
		return "run holt recover again on this data directory to finish the recovery"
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

// Damaged returns a *StoreError with ReasonDamaged for the file or directory at path. The cause may be nil.
func Damaged(path string, cause error, format string, args ...any) *StoreError {
	return refuse(ReasonDamaged, path, cause, format, args...)
}
