"""Opens a session, renews it, and decides when it must be considered lost."""

import contextlib
import functools
import math
import os
import threading

from ._closer import Closer
from ._cluster import PATIENCE, Cluster, Request, Response
from ._environment import process_name
from ._errors import HoltError, OutcomeUnknown, SessionExpired, Unavailable, best_cause
from ._lifetime import TICK, Lifetime, Stopwatch, log, spawn, wind_down

USABLE_SHARE = 0.95
"""The share of the timeout that the client relies on. The rest allows for clock drift and late timers."""
EXTRA_RENEWAL_SHARE = 1 / 16
"""The share of the timeout after which an unanswered renewal is sent again, to another member."""


class Lease(Lifetime):
    """The lifetime of a session. It ends before the servers can expire the session."""

    def __init__(self, cluster: Cluster, closer: Closer, parent: Lifetime, timeout: float, name: str | None) -> None:
        self.cluster = cluster
        self._closer = closer
        self._closed = threading.Lock()  # The first close takes it for good.
        self._process = os.getpid()
        self._renewal_error: HoltError | None = None
        began = Stopwatch()
        while True:
            try:
                self._open(parent, timeout, name)
                break
            except SessionExpired:  # The response took longer than the session's timeout.
                if began.elapsed() >= cluster.timeout:
                    raise
        super().__init__(parent)

    def start(self) -> None:
        """Starts the renewals. Until then, a lease that is dropped expires by itself."""
        spawn("keepalive", self._keep_alive)
        spawn("lease", self._expire_in_time)

    def _open(self, parent: Lifetime, timeout: float, name: str | None) -> None:
        query = {"timeout": f"{math.ceil(timeout * 1000)}ms", "name": process_name() if name is None else name}
        patience = min(PATIENCE, max(timeout / 6, TICK))
        request = Request("POST", "/v1/sessions", query=query, write=True, lifetime=parent, patience=patience)
        request.secret_key = True
        try:
            response = self.cluster.call(request)
        except OutcomeUnknown as error:  # An unused session expires by itself, and its key is as secret as its ID.
            raise Unavailable(f"cannot open a session: {error.__cause__}") from None
        self._id: str = response.json["id"]
        self.owner: str = response.json["owner"]
        self.timeout: float = response.json["timeout_ms"] / 1000
        self._renewed = response.sent
        # A replayed response says nothing about when the session was opened.
        if response.replayed or self._renewed.elapsed() > self.timeout / 3:
            self._renewed = self._renew(parent, self.cluster.timeout)

    def _renew(self, lifetime: Lifetime, timeout: float, copy: int = 0) -> Stopwatch:
        route = f"/v1/sessions/{self._id}/keepalive"
        request = Request("POST", route, lifetime=lifetime, timeout=timeout, renewal_timeout=self.timeout / 4)
        request.copy = copy
        request.on_retry = self._note_failure  # The lease can end before the call does.
        return self.cluster.call(request).sent

    def _note_failure(self, error: HoltError) -> None:
        self._renewal_error = best_cause(self._renewal_error, error)

    def left(self) -> float:
        return self.timeout * USABLE_SHARE - self._renewed.elapsed()

    @property
    def inherited(self) -> bool:
        """Whether this process is a forked child of the session's owner. It must neither use nor close the session."""
        return self._process != os.getpid()

    def reason(self) -> HoltError | None:
        if not self._reason and self.inherited:
            self.end(SessionExpired(f"session {self.owner} belongs to the parent process", {"reason": "forked"}))
        if not self._reason and self.left() <= 0:
            cause = self._renewal_error
            message = f"session {self.owner} is lost: no renewal was acknowledged within its timeout"
            error = SessionExpired(f"{message}: {cause}" if cause else message)
            error.__cause__ = cause
            self.lose(error)
        return super().reason()

    def lose(self, error: SessionExpired) -> None:
        if self.end(error):
            log.warning("%s", error)

    def _expire_in_time(self) -> None:
        """Ends the lease at its deadline, even while the other thread is waiting for a connection."""
        interval = self.timeout * EXTRA_RENEWAL_SHARE
        extra = Stopwatch()
        copy = 0
        while not self.ended.wait(min(self.left(), TICK, interval)):
            # There is time for only three attempts, and they can all reach bad members.
            overdue = self._renewed.elapsed() - self.timeout / 3
            if overdue < interval:
                copy = 0
            elif extra.elapsed() >= interval:
                copy += 1
                extra = Stopwatch()
                with contextlib.suppress(RuntimeError):  # Even if no thread can be started, the lease must end in time.
                    spawn("extra keepalive", functools.partial(self._extend, self.timeout / 4, copy))

    def _keep_alive(self) -> None:
        pause = 0.0
        while not self.ended.wait(max(pause, self.timeout / 3 - self._renewed.elapsed())):
            self._extend(self.left())
            pause = self.timeout / 20 if self._renewal_error else 0.0

    def _extend(self, timeout: float, copy: int = 0) -> None:
        try:
            sent = self._renew(self, timeout, copy)
            self.check()  # A late acknowledgement must not hide that the deadline has passed.
            self._renewed = min(sent, self._renewed, key=Stopwatch.elapsed)
            self._renewal_error = None
        except SessionExpired as error:
            self.lose(error)
        except HoltError as error:
            self._note_failure(error)

    def send(self, request: Request, part: Lifetime | None = None) -> Response:
        """Sends a request that belongs to the session, or to a part of its lifetime."""
        request.headers["Holt-Session"] = self._id
        request.lifetime, request.patience = part or self, min(PATIENCE, self.timeout / 6)
        try:
            return self.cluster.call(request)
        except SessionExpired as error:
            self.lose(SessionExpired(str(error), {**error.problem, "done": False}))
            raise

    @property
    def closed(self) -> bool:
        """Whether `close` has been called. A loss closes nothing, because the session's work may still be running."""
        return self._closed.locked()

    def close(self) -> None:
        """Ends the session. If it is lost or no member can be reached, the close continues in the background."""
        if self.inherited or not self._closed.acquire(blocking=False):
            return
        request = Request("DELETE", f"/v1/sessions/{self._id}")
        request.timeout = min(self.cluster.timeout, self.timeout)
        request.patience = min(PATIENCE, self.timeout / 6)
        if self.reason() or not self.end(SessionExpired(f"session {self.owner} is closed", {"reason": "closed"})):
            self._closer.add(request)
        else:
            wind_down(lambda: self._delete(request))

    def _delete(self, request: Request) -> None:
        answered = False
        try:
            answered = self._closer.attempt(request)
        finally:
            if not answered:
                self._closer.add(request)
