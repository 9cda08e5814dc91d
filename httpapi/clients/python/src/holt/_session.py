"""Sessions."""

import threading
from collections.abc import Sequence

from ._cluster import Request, Response
from ._lease import Lease
from ._lifetime import Closing, Lifetime
from ._lock import Lock
from ._znodes import Data, Znodes


class Session(Znodes, Closing):
    """A session that renews itself until it is closed. Its writes are applied only while it is alive.

    If no renewal is acknowledged in time, the session is lost for good, before the servers can delete its ephemeral
    znodes or release its locks. Its calls then raise SessionExpired.
    """

    def __init__(self, lease: Lease) -> None:
        super().__init__(lease.cluster, lease)
        self._lease = lease
        self.owner = lease.owner
        """The public name, which appears in the stat of the session's ephemeral znodes."""
        self.timeout = lease.timeout
        """The timeout that the server granted."""

    @property
    def lost(self) -> threading.Event:
        """An Event that is set when the session is lost or closed."""
        return self._lease.ended

    def _send(self, request: Request, part: Lifetime | None = None) -> Response:
        return self._lease.send(request, part)

    @property
    def alive(self) -> bool:
        """Whether the session is certain not to have expired."""
        return self._lease.reason() is None

    def lock(
        self,
        path: str,
        data: Data = b"",
        *,
        timeout: float | None = None,
        shared: bool = False,
        limit: int | None = None,
        acl: str | Sequence[str] = (),
        cancel: threading.Event | None = None,
    ) -> Lock:
        """Like Client.lock, but in this session. Each call queues separately, so the lock also excludes threads."""
        return Lock(
            self._lease,
            path,
            data,
            timeout=timeout,
            shared=shared,
            limit=limit,
            acl=acl,
            cancel=cancel,
            owns_lease=False,
            watch=True,
        )

    def close(self) -> None:
        """Ends the session, which deletes its ephemeral znodes and releases its locks.

        Close a lost session too, once its work has stopped. Otherwise its locks outlast an outage by another timeout.
        """
        self._lease.close()
