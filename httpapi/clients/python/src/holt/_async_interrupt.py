"""Cancels the body of an `async with`, tells that cancellation from all others, and notices an abandoned block."""

import asyncio
import contextlib
import contextvars
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

from ._async_tasks import (
    awaited_generators,
    cancel_unstarted_waits,
    cancel_workers_again,
    is_being_cancelled,
    is_cleaning_up_in_greenlet,
    is_stopping,
    running_generators,
    tasks_inside_generators,
    warn_of_missing_attributes,
)
from ._errors import HoltError
from ._lifetime import log

CHECK_INTERVAL = 0.002
"""How often a cancelled body is checked for having swallowed its cancellation."""
SLOW_BODY_TIME = 5.0
"""How long a body may run after its loss before the client warns."""
ABANDONMENT_DELAY = 0.25
"""How long a generator may stay suspended after its consumer was cancelled. If nothing else refers to it, asyncio
closes it in a new task, and its cleanup needs the hold."""
PROPAGATION_STEPS = 4
"""For how many iterations of the event loop a worker awaits the cancellation of the lost block that has started it.
Each TaskGroup between the two takes one."""

_enclosing: contextvars.ContextVar[tuple["Body", ...]] = contextvars.ContextVar("holt bodies", default=())
_cancellations: dict[object, "_Cancellation"] = {}  # By Body._key.
_due: dict[asyncio.AbstractEventLoop, list["Abandonment"]] = {}  # Those whose ABANDONMENT_DELAY has just passed.


def in_lost_body() -> bool:
    """Reports whether a loss is cancelling a block in which the current task is running or was created."""
    return any(body.cancellation for body in _enclosing.get())


class Abandonment:
    """Calls `give_up` if a block is suspended in a generator whose consumer has ended cancelled, until `close`.

    Only the garbage collector would end such a block. Any other block may have been left to another task, as a fixture
    or `AsyncExitStack.pop_all` does.
    """

    def __init__(self, name: str, give_up: Callable[[], object]) -> None:
        self._name = name
        self._give_up = give_up
        self._generators = running_generators()
        self._consumer: asyncio.Task[Any] | None = None
        self._timer: asyncio.TimerHandle | None = None
        if self._generators:
            self._follow(asyncio.current_task())

    def is_bypassed_by(self, task: "asyncio.Task[Any]") -> bool:
        """Reports whether the block is in a generator that the cancellation of a task does not reach."""
        return bool(self._generators) and self._generators[0] not in awaited_generators(task)

    def _follow(self, consumer: "asyncio.Task[Any] | None") -> None:
        self._consumer = consumer
        if consumer:
            consumer.add_done_callback(self._on_consumer_done)

    def _on_consumer_done(self, consumer: "asyncio.Task[Any]") -> None:
        if consumer.cancelled() and self._generators:
            self._timer = consumer.get_loop().call_later(ABANDONMENT_DELAY, self._become_due)

    def _become_due(self) -> None:
        loop = asyncio.get_running_loop()
        if loop not in _due:
            _due[loop] = []
            loop.call_soon(self._settle_all_due, loop)
        _due[loop].append(self)

    @staticmethod
    def _settle_all_due(loop: asyncio.AbstractEventLoop) -> None:
        """Examines the tasks once for all blocks. In one callback, no task can enter a generator after that."""
        due = _due.pop(loop)
        tasks = tasks_inside_generators()
        for each in due:
            try:
                each._give_up_unless_resumed(tasks)
            except (RuntimeError, HoltError):  # No thread is available. The other blocks must still get their turn.
                log.exception("cannot give up %s", each._name)

    def _give_up_unless_resumed(self, tasks: dict[FrameType, "asyncio.Task[Any]"]) -> None:
        if not self._generators:  # The block has ended since it became due.
            return
        if successor := next((tasks[frame] for frame in self._generators if frame in tasks), None):
            self._follow(successor)
            return
        log.warning("giving up %s, whose task was cancelled while its block was suspended in a generator", self._name)
        self._give_up()

    def close(self) -> None:
        if self._consumer:
            self._consumer.remove_done_callback(self._on_consumer_done)
        if self._timer:
            self._timer.cancel()
        self._consumer = None
        self._generators = []


class Body:
    """The block that the current task is entering. `is_lost` reports whether its hold has ended against its will."""

    def __init__(self, name: str, is_lost: Callable[[], bool]) -> None:
        task = asyncio.current_task()
        if task is None:
            raise RuntimeError("a lock or a job must be entered in a task")
        warn_of_missing_attributes(task)
        self.task = task
        self._name = name
        self._is_lost = is_lost
        self._warning: asyncio.TimerHandle | None = None
        self.cancellation: _Cancellation | None = None
        self.handling = sys.exc_info()[1]  # The whole block may be the cleanup after an earlier cancellation.
        if sys.version_info >= (3, 11):
            self.earlier = task.cancelling()
        self._left = False
        enclosing = [body for body in _enclosing.get() if not body._left]
        _enclosing.set((*enclosing, self))
        self._parents = [
            body for body in enclosing if body.task is not task and body.task.get_loop() is task.get_loop()
        ]
        # The bodies of a task share a cancellation, except for one that is part of the cleanup after it.
        self._key = (task, *(body.cancellation for body in enclosing if body.cancellation))

    def cancel_if_lost(self) -> None:
        """Cancels the block until it ends, if its hold is lost.

        A lost block that has started this task is cancelled first. That usually cancels this task too, and a second
        cancellation would interrupt its cleanup.
        """
        if self.cancellation or self._left or self.task.done() or not self._is_lost():
            return
        for parent in self._parents:
            parent.cancel_if_lost()
        if self._key not in _cancellations:
            _cancellations[self._key] = cancellation = _Cancellation(self)
            if any(parent.cancellation for parent in self._parents):
                self._await_parent(cancellation, PROPAGATION_STEPS)
            else:
                cancellation.start()
                self._repeat(cancellation)
        self.cancellation = _cancellations[self._key]
        self.cancellation.bodies += 1
        self._warning = self.task.get_loop().call_later(SLOW_BODY_TIME, self._warn)

    def _warn(self) -> None:
        if not self.task.done():
            log.warning(
                "the body of %s is still running %g s after the loss, and another client may have taken over",
                self._name,
                SLOW_BODY_TIME,
            )

    def _await_parent(self, cancellation: "_Cancellation", steps: int) -> None:
        if steps:
            self.task.get_loop().call_soon(self._await_parent, cancellation, steps - 1)
        else:
            # A variable may refer to an old cancellation, which must not spare the task its first one.
            if cancellation.bodies and not self.task.done() and not is_stopping(self.task, self.handling, stored=False):
                cancellation.send()
            self._check(cancellation)

    def _repeat(self, cancellation: "_Cancellation") -> None:
        self.task.get_loop().call_later(CHECK_INTERVAL, self._check, cancellation)

    def _check(self, cancellation: "_Cancellation") -> None:
        """Sends the cancellation, now and later, whenever the task is working instead of cleaning up."""
        if self.task.done():
            _cancellations.pop(self._key, None)
        elif cancellation.bodies:
            self._repeat(cancellation)
            cancel_workers_again(self.task)
            if not is_stopping(self.task, self.handling):
                cancellation.send()

    def leave(self, error: BaseException | None) -> bool:
        """Reports whether the block has ended with a cancellation that only `cancel_if_lost` has requested."""
        self._left = True
        if self._warning:
            self._warning.cancel()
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

        def start(self) -> None:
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
            # Another cancellation is known to be ending the task. In a greenlet, `leave` would find no trace of it.
            self._joined = is_cleaning_up_in_greenlet(self._task, body.handling)
            self._followed = False  # Another cancellation came later, but the body may have handled it.
            self._observed: list[Any] = []

        def start(self) -> None:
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
