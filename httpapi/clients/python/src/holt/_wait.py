"""Long polls, and blocking calls on behalf of asyncio tasks."""

import asyncio
import concurrent.futures
import contextlib
import math
import threading
from collections.abc import Callable
from typing import Any, TypeVar

from ._cluster import Cluster, Request
from ._errors import HoltError, NoNode, Unavailable
from ._lifetime import MAX_BACKOFF, Cancellable, Lifetime, Stopwatch, await_at_exit, spawn
from ._lock import MAX_BALANCED_WAIT, MAX_WAIT
from ._znodes import Znode, parse_znode

T = TypeVar("T")


class WaitTimeout(HoltError, TimeoutError):
    """No item was ready within the timeout, or the znode did not appear or disappear."""

    code = "timeout"


class Wait(Cancellable):
    """A wait with a timeout, which outlasts outages once the client has reached a member."""

    def __init__(
        self, cluster: Cluster, parent: Lifetime, timeout: float | None, cancel: threading.Event | None
    ) -> None:
        super().__init__(parent, cancel)
        self._cluster = cluster
        self._timeout = math.inf if timeout is None else timeout
        self._began = Stopwatch()

    def left(self) -> float:
        return max(0, self._timeout - self._began.elapsed())

    def outlast(self, outage: HoltError) -> None:
        """Pauses before another attempt, or raises the error if there is none."""
        if not self._cluster.reached or not self.left():
            raise outage
        self.sleep(min(MAX_BACKOFF, self.left()))

    def poll(self, request: Request) -> Any:
        """Returns the response to one long poll. It is linearizable, so that a member that is cut off refuses it."""
        request.query.update(consistency="linearizable", wait="0s")
        request.lifetime = self
        while True:
            request.wait = min(self.left(), MAX_WAIT if len(self._cluster.endpoints) > 1 else MAX_BALANCED_WAIT)
            try:
                return self._cluster.call(request).json
            except Unavailable as error:
                self.outlast(error)


def wait_for_znode(wait: Wait, path: str, absent: bool) -> Znode | None:
    headers = {"If-None-Match": "*"} if absent else {}
    with contextlib.closing(wait):
        while True:
            try:
                found = wait.poll(Request("GET", "/v1/znodes", path, {"format": "json"}, headers))
                if not absent:
                    return parse_znode(found)
            except NoNode:
                if absent:
                    return None
            if not wait.left():
                raise WaitTimeout(f"znode {path} was not {'deleted' if absent else 'created'} in time")


def in_thread(call: Callable[[], T], *, releases: bool = False) -> concurrent.futures.Future[T]:
    """Runs a call in a thread of its own. Waits would use up the few threads of asyncio's default executor.

    `releases` marks a call that gives something up, for which an exiting program waits briefly.
    """
    future: concurrent.futures.Future[T] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(call())
        except Exception as error:  # noqa: BLE001 (The task raises it.)
            future.set_exception(error)

    thread = spawn("async call", run)
    if releases:
        await_at_exit(thread)
    return future


async def wait_async(wait: Callable[[threading.Event], T], discard: Callable[[T], object] | None = None) -> T:
    """Awaits a blocking wait. If the task is cancelled, so is the wait, and `discard` gets any result that it has."""
    cancel = threading.Event()
    future = in_thread(lambda: wait(cancel))
    try:
        return await asyncio.wrap_future(future)
    except asyncio.CancelledError:
        cancel.set()
        if discard:
            in_thread(lambda: discard(future.result()), releases=True)
        raise
