"""Values that a watch keeps up to date."""

import contextlib
import threading
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass
from typing import Generic, TypeVar

from ._cluster import Cluster, Request
from ._errors import Closed, HoltError, NoNode, Unavailable
from ._lifetime import MAX_BACKOFF, TICK, Closing, Lifetime, log, spawn
from ._watch import follow
from ._znodes import parse_data

T = TypeVar("T")
Updates = Generator[T | Exception, None, None]
"""Yields each new value, or an exception for an update that cannot be used."""


@dataclass(frozen=True)
class Leader:
    """The leader of an election, with the data that it passed to `elect` and its fencing token."""

    path: str
    data: bytes
    token: int


class Live(Closing, Generic[T]):
    """A value that is kept up to date in the background. It keeps its last state while the cluster is unreachable."""

    def __init__(self, parent: Lifetime, source: Callable[[Lifetime], Updates[T]]) -> None:
        self.error: Exception | None = None
        """Why the latest update was not applied, or None if `value` reflects it."""
        self._lifetime = Lifetime(parent)
        self._changed = threading.Condition()  # Guards _value and _revision.
        self._updates, self._revision = source(self._lifetime), 0
        try:
            first = next(self._updates)
            if isinstance(first, Exception):
                raise first
        except BaseException:
            self._updates.close()
            self.close()
            raise
        self._value: T = first
        spawn("live value", self._follow)

    def _follow(self) -> None:
        try:
            for update in self._updates:
                if isinstance(update, Exception):
                    self.error = update
                    log.warning("keeping the previous value: %r", update)
                    continue
                with self._changed:
                    self._value, self._revision, self.error = update, self._revision + 1, None
                    self._changed.notify_all()
        except HoltError as error:
            self._lifetime.end(error)
        finally:
            self._lifetime.end(HoltError("the value is no longer updated"))

    @property
    def value(self) -> T:
        """The current value. It raises if the watch has failed for good, for example with NoAuth."""
        with contextlib.suppress(Closed):
            self._lifetime.check()
        return self._value

    def __iter__(self) -> Iterator[T]:
        """Yields the current value and then each new one, until `close`. A slow reader gets only the latest."""
        seen = -1
        with contextlib.suppress(Closed):
            while True:
                with self._changed:
                    self._lifetime.check()
                    if self._revision == seen:
                        self._changed.wait(TICK)
                        continue
                    value, seen = self._value, self._revision
                yield value

    def close(self) -> None:
        """Stops the updates and ends all iterations. `value` keeps its last state."""
        self._lifetime.end(Closed("the live value is closed"))


def parsed_values(cluster: Cluster, lifetime: Lifetime, path: str, parse: Callable[[bytes], T]) -> Updates[T]:
    for batch in follow(cluster, lifetime, path, recursive=False, initial=True):
        for event in [event for event in batch if event.type != "children"][-1:]:
            data = event.znodes[0].data if event.znodes else event.data
            update: T | Exception = NoNode(f"znode {path} does not exist")
            if data is not None:
                try:
                    update = parse(data)
                except Exception as error:  # noqa: BLE001 (The parser is the caller's and may raise anything.)
                    update = error
            elif event.type in ("created", "changed"):
                continue  # The event that superseded this one follows.
            yield update


def group_members(cluster: Cluster, lifetime: Lifetime, path: str) -> Updates[dict[str, bytes]]:
    members: dict[str, bytes] = {}
    published = None
    for batch in follow(cluster, lifetime, path, recursive=True, initial=True):
        for event in batch:
            if event.type == "reset":
                members = {znode.path: znode.data for znode in event.znodes}
            elif event.type == "deleted":
                members.pop(event.path, None)
            elif event.data is not None:
                members[event.path] = event.data
        paths = ((*child.rpartition("/"), data) for child, data in sorted(members.items()))
        current = {name: data for parent, _, name, data in paths if name and (parent or "/") == path}
        if current != published:
            published = current
            yield dict(current)


def leaders(cluster: Cluster, lifetime: Lifetime, path: str) -> Updates[Leader | None]:
    leader, known = None, False
    for batch in follow(cluster, lifetime, path, recursive=True, initial=True):
        if not any(event.type == "reset" or leader is None or event.path == leader.path for event in batch):
            continue
        while True:
            try:
                current = _read_leader(cluster, lifetime, path)
                break
            except Unavailable:
                if not known:
                    raise
                lifetime.sleep(MAX_BACKOFF)
        if current != leader or not known:
            leader, known = current, True
            yield leader


def _read_leader(cluster: Cluster, lifetime: Lifetime, path: str) -> Leader | None:
    with contextlib.suppress(NoNode):
        for holder in cluster.call(Request("GET", "/v1/locks", path, {"limit": 1}, lifetime=lifetime)).json["holders"]:
            return Leader(holder["path"], parse_data(holder) or b"", holder["fencing_token"])
    return None
