"""Runs the calls of the blocking client on behalf of asyncio tasks."""

import asyncio
import atexit
import concurrent.futures
import contextlib
import functools
import math
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, Generic, TypeVar

from ._async_interrupt import in_lost_body
from ._errors import Cancelled, HoltError, OutcomeUnknown, Unavailable
from ._lifetime import EXIT_WAIT, Lifetime, PerProcess, Stopwatch, await_at_exit, spawn

T = TypeVar("T")

READ_THREADS = 16
WRITE_THREADS = 16
RELEASE_THREADS = 32
MAX_WAITS = 4096
"""The most waits, held locks and watches of one client. Each has a thread, since in a queue they could deadlock."""
MAX_CALLS = 1_000_000
"""The most calls that are running or queued in any other pool. Further ones fail with Unavailable."""
MAX_IDLE_THREADS = 16
IDLE_TIME = 1.0
"""How long a thread waits for another call before it ends."""


def call_soon(loop: asyncio.AbstractEventLoop, callback: Callable[..., object], *arguments: object) -> None:
    """Schedules a callback from any thread, unless the loop has been closed."""
    with contextlib.suppress(RuntimeError):
        loop.call_soon_threadsafe(callback, *arguments)


def in_loop(callback: Callable[[], object]) -> Callable[[], None]:
    """Returns a function with which any thread can run a callback in the current event loop."""
    return functools.partial(call_soon, asyncio.get_running_loop(), callback)


class OnEnd(Lifetime):
    """Runs a callback once a lifetime has ended, in the thread that ends it."""

    def __init__(self, parent: Lifetime, callback: Callable[[], object]) -> None:
        self._callback = callback
        super().__init__(parent)

    def end(self, reason: HoltError) -> bool:
        first = super().end(reason)
        if first:
            self._callback()
        return first


class Waiters:
    """The tasks that wait for a state which threads change."""

    def __init__(self) -> None:
        self._futures: set[asyncio.Future[None]] = set()

    def wake(self) -> None:
        """Ends all waits. Any thread may call it, after it has changed the state."""
        for future in self._futures.copy():
            call_soon(future.get_loop(), _resolve, future)

    async def wait(self, is_ready: Callable[[], object], limit: float | None = None) -> None:
        """Waits for `wake` or for `limit` seconds, unless the state is ready. It never swallows a cancellation."""
        loop = asyncio.get_running_loop()
        future = loop.create_future()
        timer = None if limit is None else loop.call_later(limit, _resolve, future)
        self._futures.add(future)
        try:
            if not is_ready():
                await future
        finally:
            self._futures.discard(future)
            if timer:
                timer.cancel()


def _resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)


class Call(Generic[T]):
    """A blocking function and its outcome. `afterwards` keeps the thread once the result has been published."""

    def __init__(self, function: Callable[["Call[Any]"], T], afterwards: Callable[[T], None] | None = None) -> None:
        self.function = function
        self.afterwards = afterwards
        self.queued_at = time.monotonic()
        self.stalled = 0.0  # The part of the time in the queue that counts against the client's timeout.
        self.cancel = threading.Event()  # Set once the task has gone.
        self.future: concurrent.futures.Future[T] = concurrent.futures.Future()
        self._waiters = waiters = Waiters()
        self.future.add_done_callback(lambda _: waiters.wake())

    async def wait(self, limit: float | None = None) -> None:
        """Waits for the outcome. A cancellation ends only this wait."""
        await self._waiters.wait(self.future.done, limit)


class Pool:
    """Runs calls in order in a limited number of threads, which end when they are idle.

    ThreadPoolExecutor would keep its threads for good, and delay the program's exit until every wait has ended.
    A call fails unsent if it has been queued for `patience` seconds in which no other call got an outcome.
    """

    def __init__(self, name: str, max_threads: int, max_calls: int = MAX_CALLS, patience: float = math.inf) -> None:
        self._name = name
        self._max_threads = max_threads
        self._max_calls = max_calls
        self._patience = patience
        self._progressed_at = -math.inf  # When a call last got an outcome.
        self._failure = "they were cancelled"  # Why a call last got none.
        self._mutex = threading.RLock()  # Guards the fields below.
        self._queued = threading.Condition(self._mutex)
        self._emptied = threading.Condition(self._mutex)
        self._queue: deque[Call[Any]] = deque()
        self._threads = 0
        self._idle = 0
        self._starting = False
        self._closed = False

    def submit(self, call: Call[Any]) -> None:
        with self._mutex:
            if len(self._queue) + self._threads - self._idle >= self._max_calls:
                raise Unavailable(f"the client already has {self._max_calls} {self._name} in flight")
            self._queue.append(call)
            self._queued.notify()
        self._grow()

    def _grow(self) -> None:
        """Starts a thread if one is needed. That thread starts the next, so a burst does not hold up the event loop."""
        with self._mutex:
            if self._starting or len(self._queue) <= self._idle or self._threads >= self._max_threads:
                return
            self._starting = True
            self._threads += 1
        try:
            spawn(f"async {self._name}", self._work)
        except RuntimeError:
            with self._mutex:
                self._starting = False
                self._threads -= 1
            raise

    def _work(self) -> None:
        with self._mutex:
            self._starting = False
        while call := self._next():
            with contextlib.suppress(RuntimeError):  # Without a further thread, the queue waits for the existing ones.
                self._grow()
            if call.future.set_running_or_notify_cancel():
                self._run(call)

    def _next(self) -> Call[Any] | None:
        with self._mutex:
            if not self._queue and self._idle < MAX_IDLE_THREADS:
                self._idle += 1
                self._queued.wait_for(lambda: self._queue or self._closed, IDLE_TIME)
                self._idle -= 1
            if self._queue:
                return self._queue.popleft()
            self._threads -= 1
            self._emptied.notify_all()
            return None

    def _run(self, call: Call[Any]) -> None:
        call.stalled = time.monotonic() - max(call.queued_at, self._progressed_at)
        if call.stalled >= self._patience:
            message = f"the call was not sent, because the calls ahead of it got no outcome: {self._failure}"
            call.future.set_exception(Unavailable(message))
            return
        try:
            result = call.function(call)
        except BaseException as error:  # noqa: BLE001 (The task raises it.)
            if isinstance(error, Unavailable | OutcomeUnknown):
                self._failure = str(error.__cause__ if isinstance(error, OutcomeUnknown) else error)
            elif not isinstance(error, Cancelled):
                self._progressed_at = time.monotonic()
            call.future.set_exception(error)
            return
        self._progressed_at = time.monotonic()
        call.future.set_result(result)
        if call.afterwards:
            call.afterwards(result)

    def close(self, limit: float) -> None:
        """Makes idle threads end at once from now on, and waits up to `limit` seconds for the others."""
        with self._mutex:
            self._closed = True
            self._queued.notify_all()
            self._emptied.wait_for(lambda: not self._threads, limit)


def close_concurrently(closes: Iterable[Callable[[], object]]) -> None:
    """Runs the functions, and waits for them. It skips them if no thread can be started, as at the program's exit."""
    pool = Pool("closes", RELEASE_THREADS)
    futures = []
    with contextlib.suppress(RuntimeError):
        for close in closes:
            call = _plain_call(close)
            pool.submit(call)
            futures.append(call.future)
    concurrent.futures.wait(futures)
    pool.close(EXIT_WAIT)


def _plain_call(function: Callable[[], object]) -> Call[object]:
    return Call(lambda _: function())


class Threads:
    """The pools of one client in one process. They are separate, so that no kind of call can hold up another."""

    def __init__(self, timeout: float) -> None:
        # A call that is sent at all has at least half of its time.
        self.reads = Pool("reads", READ_THREADS, patience=timeout / 2)
        self.writes = Pool("writes", WRITE_THREADS, patience=timeout / 2)
        self.waits = Pool("waits", MAX_WAITS, MAX_WAITS)
        self._closes = Pool("closes", 1)
        self._releases = Pool("releases", RELEASE_THREADS)
        self._settled = threading.Condition()  # Guards _unsettled.
        self._unsettled = 0
        _all_threads.get().add(self)

    async def run(
        self,
        pool: Pool,
        function: Callable[[Call[Any]], T],
        *,
        discard: Callable[[T], object] | None = None,
        afterwards: Callable[[T], None] | None = None,
    ) -> T:
        """Awaits a function. If the task is cancelled, so is the call, and `discard` gets any result that it has."""
        call = Call(function, afterwards)
        try:
            pool.submit(call)
            await call.wait()
        except BaseException:
            call.cancel.set()
            if not call.future.cancel() and discard:
                self.count_unsettled(1)
                call.future.add_done_callback(lambda future: self._discard(future, discard))
            raise
        return call.future.result()

    def _discard(self, future: concurrent.futures.Future[T], discard: Callable[[T], object]) -> None:
        try:
            if not future.exception():
                self.release(lambda: discard(future.result()))
        finally:
            self.count_unsettled(-1)

    def release(self, function: Callable[[], object]) -> Call[object]:
        """Starts a call that gives something up. Nothing cancels it."""
        call = _plain_call(function)
        self._releases.submit(call)
        self.count_unsettled(1)
        call.future.add_done_callback(lambda _: self.count_unsettled(-1))
        return call

    def start_close(self, close: Callable[[], object]) -> Call[object]:
        """Starts the close of the client. It waits for the releases, so it must not take one of their threads."""

        def run(_: Call[Any]) -> None:
            await_at_exit(threading.current_thread())
            close()

        call: Call[object] = Call(run)
        self._closes.submit(call)
        return call

    def count_unsettled(self, change: int) -> None:
        """Counts the calls that would leave something in the cluster if the client or the program ended before them."""
        with self._settled:
            self._unsettled += change
            self._settled.notify_all()

    def settle(self, limit: float) -> None:
        """Waits up to `limit` seconds until no call is unsettled."""
        with self._settled:
            self._settled.wait_for(lambda: not self._unsettled, limit)

    def close(self) -> None:
        """Ends the threads. The function of `start_close` calls it, and its thread ends afterwards."""
        began = Stopwatch()
        for pool in (self.reads, self.writes, self.waits, self._releases):
            pool.close(EXIT_WAIT - began.elapsed())
        self._closes.close(0)


_all_threads: PerProcess[weakref.WeakSet[Threads]] = PerProcess(weakref.WeakSet)


@atexit.register
def _settle_at_exit() -> None:
    began = Stopwatch()
    for threads in list(_all_threads.get()):
        threads.settle(EXIT_WAIT - began.elapsed())


async def await_release(release: Call[object], leaving: BaseException | None = None) -> None:
    """Awaits a release. `leaving` is the exception that is leaving the block, which the release must not hide."""
    if leaving is None:
        await release.wait()
        release.future.result()
    elif isinstance(leaving, GeneratorExit):
        return  # A coroutine that is being destroyed cannot wait.
    elif in_lost_body():
        return  # The enclosing blocks, such as a TaskGroup, must stop their work before a successor starts.
    elif isinstance(leaving, Exception):
        await release.wait()
    else:
        await release.wait(EXIT_WAIT)  # An outage must not delay a cancellation for long.
