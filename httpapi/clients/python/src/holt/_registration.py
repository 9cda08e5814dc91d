"""Service registration that returns after a session has expired."""

import contextlib
from collections import deque
from collections.abc import Callable, Sequence

from ._errors import BadVersion, Closed, HoltError, NoAuth, NodeExists, NoNode
from ._lifetime import MAX_BACKOFF, BlockingHold, Closing, Lifetime, Stopwatch, log, spawn
from ._lock import DENIED_PAUSE
from ._session import Session
from ._watch import follow

REMEMBERED_SESSIONS = 16
MAX_CONFLICTS = 8
UNWATCHED_INTERVAL = 5.0
"""How often a registration that cannot watch its znode tries to create it."""


class Registration(Closing, BlockingHold):
    """An ephemeral znode that is created again whenever it disappears, until the registration is closed."""

    def __init__(
        self, open_session: Callable[[], Session], parent: Lifetime, path: str, data: bytes, acl: str | Sequence[str]
    ) -> None:
        self.path = path
        self._open_session, self._data, self._acl = open_session, data, acl
        self._lost_sessions: deque[Session] = deque(maxlen=REMEMBERED_SESSIONS)
        self._lifetime = Lifetime(parent)
        try:
            self._session = open_session()
        except BaseException:
            self._lifetime.end(Closed("the registration has failed"))
            raise
        try:
            if not self._create():  # This needs no read permission.
                self._claim(take_over=True)
            spawn("registration", self._maintain)
        except BaseException:
            self.close()
            raise

    def _create(self) -> bool:
        """Creates the znode, or returns False if it exists."""
        try:
            self._session.create(self.path, self._data, ephemeral=True, parents=True, acl=self._acl)
        except NodeExists:
            return False
        return True

    def _claim(self, take_over: bool) -> None:
        """Creates the znode. It replaces that of an earlier session in one transaction, so observers see no gap."""
        for conflicts in range(MAX_CONFLICTS + 1):
            transaction = self._session.transaction()
            if old := self._session.exists(self.path):
                if not old.ephemeral_owner:
                    raise NodeExists(f"cannot register at {self.path}, because that znode is not ephemeral")
                # Only the first claim displaces another process. Otherwise, two with the same name would take turns.
                if not take_over and all(old.ephemeral_owner != lost.owner for lost in self._lost_sessions):
                    return
                transaction.delete(self.path, if_match=old)
            try:
                transaction.create(self.path, self._data, ephemeral=True, parents=True, acl=self._acl).commit()
                return
            except (NodeExists, NoNode, BadVersion):
                if conflicts == MAX_CONFLICTS:
                    raise

    def _maintain(self) -> None:
        while not self._lifetime.reason():
            try:
                if not self._session.alive:
                    lost, self._session = self._session, self._open_session()
                    self._lost_sessions.append(lost)
                    self._lifetime.check()
                try:
                    self._keep_watched()
                except NoAuth:
                    self._keep_unwatched()
            except HoltError as error:
                if not self._lifetime.reason():
                    log.warning("registering %r again: %s", self.path, error)
                self._lifetime.ended.wait(MAX_BACKOFF)
        self._close_sessions()

    def _keep_watched(self) -> None:
        """Claims the znode whenever it may be missing, until the session ends."""
        lease = self._session._lease
        batches = follow(lease.cluster, lease, self.path, recursive=False, initial=True)
        with contextlib.closing(batches):
            for batch in batches:
                if any(event.type in ("reset", "deleted") for event in batch):
                    self._claim(take_over=False)

    def _keep_unwatched(self) -> None:
        """Takes the place of a denied watch for DENIED_PAUSE."""
        denied = Stopwatch()
        while denied.elapsed() < DENIED_PAUSE:
            self._create()
            self._session._lease.sleep(UNWATCHED_INTERVAL)

    def _close_sessions(self) -> None:
        for session in [*self._lost_sessions, self._session]:  # The znode may still belong to a lost session.
            session.close()

    def close(self) -> None:
        """Removes the znode."""
        self._lifetime.end(Closed("the registration is closed"))
        self._close_sessions()

    def _give_up(self) -> None:
        self.close()
