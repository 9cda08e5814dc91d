"""Cancels the body of an `async with`, and tells that cancellation from all others."""

import asyncio
import contextlib
import contextvars
import sys
from typing import Any

from ._async_tasks import cancel_unstarted_waits, cancel_workers_again, is_being_cancelled, is_stopping

CHECK_INTERVAL = 0.002
"""How often a cancelled body is checked for having swallowed its cancellation."""

_enclosing: contextvars.ContextVar[tuple["Body", ...]] = contextvars.ContextVar("holt bodies", default=())
_cancellations: dict[object, "_Cancellation"] = {}  # By Body._key.


def in_lost_body() -> bool:
    """Reports whether a loss is cancelling a block in which the current task is running or was created."""
    return any(body.cancellation for body in _enclosing.get())


class Body:
    """The block that the current task is entering."""

    def __init__(self) -> None:
        task = asyncio.current_task()
        if task is None:
            raise RuntimeError("a lock or a job must be entered in a task")
        self.task = task
        self.cancellation: _Cancellation | None = None
        self.handling = sys.exc_info()[1]  # The whole block may be the cleanup after an earlier cancellation.
        if sys.version_info >= (3, 11):
            self.earlier = task.cancelling()
        self._left = False
        enclosing = [body for body in _enclosing.get() if not body._left]
        _enclosing.set((*enclosing, self))
        # The bodies of a task share a cancellation, except for one that is part of the cleanup after it.
        self._key = (task, *(body.cancellation for body in enclosing if body.cancellation))

    def cancel(self) -> None:
        """Cancels the block until it ends. It is called at most once, and not after `leave`."""
        if self._key not in _cancellations:
            _cancellations[self._key] = _Cancellation(self)
            self._repeat(_cancellations[self._key])
        self.cancellation = _cancellations[self._key]
        self.cancellation.bodies += 1

    def _repeat(self, cancellation: "_Cancellation") -> None:
        """Sends the cancellation again whenever the task is working instead of cleaning up."""

        def check() -> None:
            if self.task.done():
                _cancellations.pop(self._key, None)
            elif cancellation.bodies:
                self._repeat(cancellation)
                cancel_workers_again(self.task)
                if not is_stopping(self.task, self.handling):
                    cancellation.send()

        self.task.get_loop().call_later(CHECK_INTERVAL, check)

    def leave(self, error: BaseException | None) -> bool:
        """Reports whether the block has ended with a cancellation that only `cancel` has requested."""
        self._left = True
        cancellation, self.cancellation = self.cancellation, None
        if not cancellation:
            return False
        cancellation.bodies -= 1
        if not cancellation.bodies:
            _cancellations.pop(self._key, None)
        return cancellation.leave(self, error)


if sys.version_info >= (3, 11):

    class _Cancellation:
        """The one cancellation that all lost bodies of a task share."""

        def __init__(self, body: Body) -> None:
            self.bodies = 0
            self._task = body.task
            self._sent = 0
            # Before Python 3.13, a TaskGroup can leave the count raised although nothing is cancelling the task.
            in_flight = is_being_cancelled(self._task) or is_stopping(self._task, body.handling)
            self._stale = 0 if in_flight else self._task.cancelling()
            self.send()

        def send(self) -> None:
            self._sent += self._task.cancel()
            cancel_unstarted_waits(self._task)

        def leave(self, body: Body, error: BaseException | None) -> bool:
            if self.bodies:
                return False
            for _ in range(self._sent):
                self._task.uncancel()
            alone = self._task.cancelling() <= max(body.earlier, self._stale)
            return alone and isinstance(error, asyncio.CancelledError)

else:
    # Python 3.10 does not count cancellations, and merges those that reach a task before it runs again. The code below
    # therefore looks for signs of another one. It uses private attributes, which that version no longer changes.

    class _Cancellation:
        """The one cancellation that all lost bodies of a task share. It is also the message of its CancelledError."""

        def __init__(self, body: Body) -> None:
            self.bodies = 0
            self._task: Any = body.task
            self._sent = False
            self._joined = False  # Another cancellation is known to be ending the task.
            self._followed = False  # Another cancellation came later, but the body may have handled it.
            self._observed: list[Any] = []
            if not is_being_cancelled(self._task):  # Otherwise it is sent only if the body outlives the other one.
                self.send()

        def __repr__(self) -> str:
            return "a lease was lost"

        def send(self) -> None:
            self._stop_observing()
            waiter = self._task._fut_waiter
            self._sent = self._task.cancel(self)
            cancel_unstarted_waits(self._task, self)
            # A caller may have stored task.cancel earlier, but that method still looks up waiter.cancel.
            for future in filter(None, (self._task, waiter)):
                self._observe(future, waiter)

        def _observe(self, future: Any, waiter: Any) -> None:
            def cancel(msg: object = None) -> Any:
                if waiter is not None and self._task._fut_waiter is waiter:
                    self._joined = True
                if future is self._task:
                    self._followed = True
                return type(future).cancel(future, msg)

            with contextlib.suppress(AttributeError):
                future.cancel = cancel
                self._observed.append(future)

        def _stop_observing(self) -> None:
            while self._observed:
                with contextlib.suppress(AttributeError):
                    del self._observed.pop().cancel

        def leave(self, body: Body, error: BaseException | None) -> bool:
            if not self.bodies:
                self._stop_observing()
            # These are the messages of the exception and of each cancellation whose cleanup it has interrupted.
            messages: list[_Cancellation | None] = []
            while isinstance(error, asyncio.CancelledError):
                messages.append(next((message for message in error.args if isinstance(message, _Cancellation)), None))
                error = error.__context__
            if not messages:
                return False
            latest, earliest = messages[0], messages[-1]
            preceded = earliest._joined if earliest else len(messages) > 1
            replaced = self._followed and not latest
            self._joined = self._joined or not self._sent or preceded or replaced
            return not self._joined and not self.bodies
