"""The exceptions of the package."""

from typing import Any


class HoltError(Exception):
    """A call failed. A write was not applied, unless this is OutcomeUnknown or SessionExpired with `applied` set."""

    code = "unexpected_response"
    """The error code of the HTTP API. A newer server may send codes that have no exception of their own."""
    key: str | None = None
    """The idempotency key of a write that is worth retrying. Repeat the call with `key=` within five minutes."""
    _endpoint = ""  # The URL at which an attempt failed.

    def __init__(self, message: str, problem: dict[str, Any] | None = None) -> None:
        super().__init__(message)
        self.problem = problem or {}
        """The server's error response, with fields such as `path`, `current_version` and `failed`. It may be empty."""
        self.code = self.problem.get("code", self.code)


class BadArguments(HoltError, ValueError):
    """A path or another argument is invalid."""

    code = "bad_arguments"


class AuthFailed(HoltError):
    """The password or the token is wrong, or the cluster requires a login."""

    code = "auth_failed"


class NoAuth(HoltError):
    """An ACL or a policy denies the request."""

    code = "no_auth"


class NoNode(HoltError):
    """The znode, or the parent of a new znode, does not exist."""

    code = "no_node"


class NodeExists(HoltError):
    """The znode already exists."""

    code = "node_exists"


class NotEmpty(HoltError):
    """The znode has children."""

    code = "not_empty"


class BadVersion(HoltError):
    """The znode has changed since the version in `if_match`."""

    code = "bad_version"


class WrongType(HoltError):
    """The value does not spell the type of its key."""

    code = "wrong_type"


class SessionExpired(HoltError):
    """The session has ended, or could not be renewed in time."""

    code = "session_expired"

    @property
    def applied(self) -> bool:
        """Whether the write was applied before the session ended. Its ephemeral znodes have been deleted since."""
        return bool(self.problem.get("done"))

    @property
    def restored(self) -> bool:
        """Whether a restore ended the session. Its reason is then "killed", although no operator chose it."""
        return bool(self.problem.get("restored"))


class Unavailable(HoltError):
    """No member could serve the call in time. Repeat a write with its `key`, in case a proxy has resent it."""

    code = "unreachable"


class OutcomeUnknown(HoltError):
    """The write may have been applied, may still be applied, or may never be."""

    code = "outcome_unknown"


class LockTimeout(HoltError, TimeoutError):
    """The lock was not free within the timeout."""

    code = "locked"


class LockLost(HoltError):
    """The lock is no longer held, and another client may hold it."""

    code = "lock_lost"


class Cancelled(HoltError):
    """The wait for a lock was cancelled. The lock is not held."""

    code = "cancelled"


class Closed(HoltError):
    """The client, or the object that the call belongs to, has been closed."""

    code = "closed"


_REJECTIONS = (BadArguments, AuthFailed, NoAuth, NoNode, NodeExists, NotEmpty, BadVersion, WrongType, SessionExpired)


def rejection(message: str, problem: dict[str, Any]) -> HoltError:
    """Returns the exception for an error response."""
    return next((kind for kind in _REJECTIONS if kind.code == problem.get("code")), HoltError)(message, problem)


def best_cause(earlier: HoltError | None, later: HoltError) -> HoltError:
    """Returns the one of two consecutive failures that explains more.

    A timeout replaces only another timeout, and a member's explanation yields only to another one or to a later
    failure of the same endpoint.
    """
    if not earlier or _timed_out(earlier):
        return later
    outweighed = earlier.problem and not later.problem and earlier._endpoint != later._endpoint
    return earlier if outweighed or _timed_out(later) else later


def _timed_out(error: HoltError) -> bool:
    return isinstance(error.__cause__, TimeoutError)
