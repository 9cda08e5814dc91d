"""Deadlines, cancellation and background threads."""

import copy
import logging
import random
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import TypeVar

from ._errors import HoltError

log = logging.getLogger("holt")

TICK = 0.25
"""The longest that a thread blocks before it checks the clocks and whether it has been cancelled."""
MIN_BACKOFF = 0.05
MAX_BACKOFF = 1.0


class Stopwatch:
    """Measures time by the monotonic clock or the wall clock, whichever has advanced more.

    The monotonic clock stops while the machine sleeps, and the wall clock can be set back. The servers' time does
    neither.
    """

    def __init__(self) -> None:
        self._monotonic, self._wall = time.monotonic(), time.time()

    def elapsed(self) -> float:
        return max(time.monotonic() - self._monotonic, time.time() - self._wall)


class Lifetime:
    """Ends once, with a reason, and at the latest when its parent does."""

    def __init__(self, parent: "Lifetime | None" = None) -> None:
        self.ended = threading.Event()
        self._parent = parent
        self._mutex = threading.Lock()  # Guards the two fields below.
        self._reason: HoltError | None = None
        self._children: set[Lifetime] = set()
        if parent:
            with parent._mutex:
                inherited = parent._reason
                if not inherited:
                    parent._children.add(self)
            if inherited:
                self.end(inherited)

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
        with self._mutex:
            if self._reason:
                return False
            self._reason, children, self._children = reason, self._children, set()
        self.ended.set()
        for child in children:
            child.end(reason)
        if self._parent:
            with self._parent._mutex:
                self._parent._children.discard(self)
        return True

    def sleep(self, seconds: float) -> None:
        """Waits for the given time, or raises the reason as soon as the lifetime ends."""
        self.ended.wait(seconds)
        self.check()


_Self = TypeVar("_Self")


class Closing(ABC):
    """A context manager that calls `close` on exit."""

    @abstractmethod
    def close(self) -> None: ...

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


def backoff(failures: int) -> float:
    """Returns the pause before the next attempt. It is random, because all clients of a failed member retry at once."""
    return min(MIN_BACKOFF * 2.0 ** min(failures, 10), MAX_BACKOFF) * random.uniform(0.5, 1)


def spawn(name: str, target: Callable[[], None]) -> threading.Thread:
    """Starts a thread that does not keep the program from exiting."""
    thread = threading.Thread(target=target, name=f"holt {name}", daemon=True)
    thread.start()
    return thread
