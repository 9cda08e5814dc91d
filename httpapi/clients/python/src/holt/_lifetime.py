"""Deadlines, cancellation and background threads."""

import atexit
import contextlib
import copy
import logging
import os
import random
import sys
import threading
import time
import weakref
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Generic, TypeVar

from ._errors import Cancelled, HoltError

log = logging.getLogger("holt")

TICK = 0.25
"""The longest that a thread blocks before it checks the clocks and whether it has been cancelled."""
MIN_BACKOFF = 0.05
MAX_BACKOFF = 1.0
MAX_DENIAL_PAUSE = 10.0
EXIT_WAIT = 1.0
"""How long a program that is being interrupted waits for one release, and one that exits for all pending releases."""


class Stopwatch:
    """Measures time by the monotonic clock or the wall clock, whichever has advanced more.

    The monotonic clock stops while the machine sleeps, and the wall clock can be set back. The servers' time does
    neither.
    """

    def __init__(self) -> None:
        self.started_at, self._wall = time.monotonic(), time.time()

    def elapsed(self) -> float:
        return max(time.monotonic() - self.started_at, time.time() - self._wall)


_T = TypeVar("_T")


class PerProcess(Generic[_T]):
    """A value that a forked child creates anew, such as a mutex that a thread of its parent may have held.

    It compares process IDs, because servers that fork in C do not run the hooks of os.register_at_fork.
    """

    def __init__(self, create: Callable[[], _T]) -> None:
        self._create = create
        self._values: dict[int, _T] = {}

    def get(self) -> _T:
        process = os.getpid()
        if process not in self._values:
            self._values.setdefault(process, self._create())  # If threads race, all of them get the first value.
        return self._values[process]


def new_mutex() -> "threading.Lock":
    """Looks up the type each time, because gevent may have replaced it since a preloaded program created the client."""
    return threading.Lock()


class Lifetime:
    """Ends once, with a reason, and at the latest when its parent does."""

    def __init__(self, parent: "Lifetime | None" = None) -> None:
        self._ended = PerProcess(threading.Event)
        self._parent = parent
        self._mutex = PerProcess(new_mutex)  # Guards the two fields below.
        self._reason: HoltError | None = None
        self._children: set[Lifetime] = set()
        if parent:
            with parent._mutex.get():
                inherited = parent._reason
                if not inherited:
                    parent._children.add(self)
            if inherited:
                self.end(inherited)

    @property
    def ended(self) -> threading.Event:
        """An Event that is set when the lifetime ends."""
        event = self._ended.get()
        if self.reason():
            event.set()
        return event

    def reason(self) -> HoltError | None:
        """Returns why the lifetime has ended, or None."""
        if self._parent and (inherited := self._parent.reason()):
            self.end(inherited)
        return self._reason

    def check(self) -> None:
        """Raises the reason if the lifetime has ended."""
        if reason := self.reason():
            raise copy.copy(reason) from reason.__cause__  # Threads must not share a traceback.

    def end(self, reason: HoltError) -> bool:
        """Ends the lifetime. Returns False if it had already ended."""
        with self._mutex.get():
            if self._reason:
                return False
            self._reason, children, self._children = reason, self._children, set()
        self._ended.get().set()
        for child in children:
            child.end(reason)
        if self._parent:
            with self._parent._mutex.get():
                self._parent._children.discard(self)
        return True

    def sleep(self, seconds: float) -> None:
        """Waits for the given time, or raises the reason as soon as the lifetime ends."""
        self.ended.wait(seconds)
        self.check()


class Cancellable(Lifetime):
    """A lifetime that also ends once the caller's event is found to be set."""

    def __init__(self, parent: Lifetime, cancel: threading.Event | None) -> None:
        self._cancel = cancel
        super().__init__(parent)

    def reason(self) -> HoltError | None:
        if self._cancel and self._cancel.is_set():
            self.close()
        return super().reason()

    def close(self) -> None:
        self.end(Cancelled("the wait was cancelled"))


_Self = TypeVar("_Self")


class Closing(ABC):
    """A context manager that calls `close` on exit."""

    @abstractmethod
    def close(self) -> None: ...

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class BlockingHold(ABC):
    """A lock, a job or a registration of the blocking client.

    It is already held when `async with` rejects it, so it is given up. It has no `__await__`, because a program that
    awaits whatever is awaitable would then lose it.
    """

    @abstractmethod
    def _give_up(self) -> None: ...

    if not TYPE_CHECKING:  # A type checker must still report the mistake.

        async def __aenter__(self):
            with contextlib.suppress(HoltError):
                self._give_up()
            raise TypeError("holt.Client blocks the event loop and does not support `async with`; use holt.AsyncClient")

        async def __aexit__(self, *exception):
            """`async with` looks for this method before it calls the other."""


def backoff(failures: int) -> float:
    """Returns the pause before the next attempt. It is random, because all clients of a failed member retry at once."""
    return min(MIN_BACKOFF * 2.0 ** min(failures, 10), MAX_BACKOFF) * random.uniform(0.5, 1)


def denial_pauses() -> Iterator[float]:
    """Yields the growing pauses between the attempts of a release that is being denied. Each adds to the audit log."""
    pause = MAX_BACKOFF
    while True:
        yield pause
        pause = min(2 * pause, MAX_DENIAL_PAUSE)


def spawn(name: str, target: Callable[[], None]) -> threading.Thread:
    """Starts a thread that does not keep the program from exiting."""
    thread = threading.Thread(target=target, name=f"holt {name}", daemon=True)
    thread.start()
    return thread


_releases: weakref.WeakSet[threading.Thread] = weakref.WeakSet()


def await_at_exit(thread: threading.Thread) -> None:
    """Lets a thread delay the exit of the program by up to EXIT_WAIT, because it performs a requested release."""
    _releases.add(thread)


@atexit.register
def _await_releases() -> None:
    began = Stopwatch()
    while (left := EXIT_WAIT - began.elapsed()) > 0:  # One release can start another.
        running = [thread for thread in threading.enumerate() if thread in _releases]
        if not running:
            return
        running[0].join(left)


def wind_down(release: Callable[[], object]) -> None:
    """Calls `release`. While Ctrl-C or sys.exit unwinds the stack, it is left to the background after EXIT_WAIT."""
    if not isinstance(sys.exc_info()[1], KeyboardInterrupt | SystemExit):
        release()
        return
    errors = []

    def run() -> None:
        try:
            release()
        except HoltError as error:
            errors.append(error)

    spawn("release", run).join(EXIT_WAIT)
    if errors:
        raise errors[0]
