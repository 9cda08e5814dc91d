"""Cancels the body of an `async with`, and tells that cancellation from all others."""

import asyncio
import contextlib
import sys
from typing import Any


def _current_task() -> "asyncio.Task[Any]":
    task = asyncio.current_task()
    if task is None:
        raise RuntimeError("a lock or a job must be entered in a task")
    return task


if sys.version_info >= (3, 11):

    class Body:
        """The block that the current task is entering."""

        def __init__(self) -> None:
            self._task = _current_task()
            self._earlier = self._task.cancelling()
            self._cancelled = False

        def cancel(self) -> None:
            """Cancels the block. It is called at most once, and not after `leave`."""
            self._cancelled = self._task.cancel()

        def leave(self, error: BaseException | None) -> bool:
            """Reports whether the block has ended with a cancellation that only `cancel` has requested."""
            alone = self._cancelled and self._task.uncancel() <= self._earlier
            return alone and isinstance(error, asyncio.CancelledError)

else:
    # Python 3.10 does not count cancellations, and merges those that reach a task before it runs again. The code below
    # therefore looks for signs of another one. It uses private attributes, which that version no longer changes.

    _RETRY_DELAY = 0.001

    class Body:
        """The block that the current task is entering."""

        def __init__(self) -> None:
            self._task = _current_task()
            self._cancellation: _Cancellation | None = None

        def cancel(self) -> None:
            """Cancels the block. It is called at most once, and not after `leave`."""
            self._cancellation = _cancellations.get(self._task) or _Cancellation(self._task)
            self._cancellation.bodies += 1

        def leave(self, error: BaseException | None) -> bool:
            """Reports whether the block has ended with a cancellation that only `cancel` has requested."""
            return self._cancellation is not None and self._cancellation.leave(error)

    class _Cancellation:
        """The one cancellation that all lost bodies of a task share. It is also the message of its CancelledError."""

        def __init__(self, task: Any) -> None:
            self.bodies = 0
            self._task = task
            self._sent = False
            self._joined = False  # Another cancellation is known to be ending the task.
            self._followed = False  # Another cancellation came later, but the body may have handled it.
            self._observed: list[Any] = []
            _cancellations[task] = self
            self._send()

        def __repr__(self) -> str:
            return "a lease was lost"

        def _send(self) -> None:
            if _cancellations.get(self._task) is not self:
                return
            if _is_being_cancelled(self._task):
                self._task.get_loop().call_later(_RETRY_DELAY, self._send)
                return
            waiter = self._task._fut_waiter
            self._sent = self._task.cancel(self)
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

        def leave(self, error: BaseException | None) -> bool:
            self.bodies -= 1
            if not self.bodies:
                del _cancellations[self._task]
                for future in self._observed:
                    with contextlib.suppress(AttributeError):
                        del future.cancel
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

    _cancellations: dict[object, _Cancellation] = {}

    def _is_being_cancelled(future: Any) -> bool:
        """Reports whether a cancellation is on its way to a task, through the futures for which it waits."""
        while future is not None:
            requested = getattr(future, "_must_cancel", False) or getattr(future, "_cancel_requested", False)
            if requested or future.cancelled():
                return True
            future = getattr(future, "_fut_waiter", None)
        return False
