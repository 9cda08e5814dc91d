"""Closes sessions in the background."""

import contextlib
import dataclasses
import threading
from collections import deque

from ._cluster import Cluster, Request
from ._errors import AuthFailed, Closed, HoltError, Unavailable
from ._lifetime import EXIT_WAIT, MAX_BACKOFF, Lifetime, Stopwatch, await_at_exit, spawn

MAX_PENDING_CLOSES = 10_000
"""Further sessions are left to expire."""
MAX_CONCURRENT_CLOSES = 8


class Closer:
    """Repeats each close until a member responds to it or the client is closed.

    A new leader grants every session another timeout, so an abandoned one would block its locks long after an outage.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._lifetime = Lifetime()
        self._mutex = threading.RLock()  # Guards the fields below.
        self._pending: dict[str, Request] = {}  # The closes without a response, by route.
        self._waiting: deque[Request] = deque()  # The pending closes that no thread has taken.
        self._threads = 0

    def attempt(self, request: Request) -> bool:
        """Makes one call, and reports whether a member has accepted it or rejected it for good."""
        try:
            self._cluster.call(request)
        except AuthFailed:
            return not self._cluster.credentials.may_be_rotating()
        except HoltError as error:
            return bool(error.problem) and not isinstance(error, Unavailable)
        return True

    def add(self, request: Request) -> None:
        with self._mutex:
            if self._lifetime.reason() or len(self._pending) >= MAX_PENDING_CLOSES:
                return
            self._pending[request.route] = request
            self._waiting.append(request)
            if self._threads < MAX_CONCURRENT_CLOSES:
                with contextlib.suppress(RuntimeError):  # No thread can be started while the interpreter exits.
                    await_at_exit(spawn("close", self._run))
                    self._threads += 1

    def _run(self) -> None:
        while True:
            with self._mutex:
                if not self._waiting or self._lifetime.reason():
                    self._threads -= 1
                    return
                request = self._waiting.popleft()
            while not self.attempt(dataclasses.replace(request, lifetime=self._lifetime)):
                if self._lifetime.ended.wait(MAX_BACKOFF):
                    break
            with self._mutex:
                self._pending.pop(request.route, None)

    def close(self) -> None:
        """Ends the retries, and gives the pending closes a last chance of EXIT_WAIT in total."""
        with self._mutex:
            requests = list(self._pending.values())
            self._pending.clear()
            self._lifetime.end(Closed("the client is closed"))
        began = Stopwatch()
        for request in requests:
            if not self.attempt(dataclasses.replace(request, timeout=EXIT_WAIT - began.elapsed())):
                return
