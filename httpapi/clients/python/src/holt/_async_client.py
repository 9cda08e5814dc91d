"""The client for asyncio. It runs the blocking client in threads; docs/design/asyncio.md gives the reasons."""

import asyncio
import functools
import os
import ssl
from collections.abc import Callable, Sequence
from typing import Any, Literal, TypeVar, overload

from ._async_handles import (
    AsyncClosing,
    AsyncJob,
    AsyncLive,
    AsyncLock,
    AsyncOwning,
    AsyncRegistration,
    AsyncWatch,
    Handle,
    Opening,
)
from ._async_threads import Call, OnEnd, Threads, close_concurrently, in_loop
from ._async_znodes import AsyncZnodes, require_ordinary_function
from ._client import Client
from ._environment import connection_settings
from ._errors import Closed
from ._lifetime import Closing, PerProcess
from ._live import Leader
from ._lock import Lock
from ._queue import Enqueued, Job, enqueue
from ._session import Session
from ._znodes import Data, Slashes, Values, Znode

T = TypeVar("T")
_Blocking = TypeVar("_Blocking", bound=Closing)
_Self = TypeVar("_Self", bound="AsyncClient")

CLOSE_WAIT = 5.0
"""How long a client that is being closed waits for its releases, and for the sessions that are still being opened."""


class _SettlingClient(Client):
    """A client whose close also covers the sessions that other threads are opening. Cancelled tasks leave those."""

    def __init__(self, endpoints: str | Sequence[str] | None, **settings: Any) -> None:
        super().__init__(endpoints, **settings)
        self.threads = PerProcess(functools.partial(Threads, self._cluster.timeout))

    def session(self, timeout: float | None = None) -> Session:
        threads = self.threads.get()
        threads.count_unsettled(1)
        try:
            return super().session(timeout)
        finally:
            threads.count_unsettled(-1)

    def close(self) -> None:
        self._background.end(Closed("the client is closed"))
        self.threads.get().settle(CLOSE_WAIT)
        close_concurrently([lease.close for lease in self._leases if not lease.closed])
        super().close()
        self.threads.get().close()


def _acquiring(threads: PerProcess[Threads], acquire: Callable[[Call[Any]], Lock]) -> Opening[AsyncLock]:
    """Waits for a lock in a thread that then watches its queue entry, so that a lock never takes two threads."""

    async def wait() -> AsyncLock:
        pools = threads.get()
        lock = await pools.run(pools.waits, acquire, discard=Lock.release, afterwards=Lock._watch)
        return AsyncLock(lock, threads)

    return Opening(wait())


class AsyncSession(AsyncZnodes, AsyncOwning):
    """A session that renews itself until it is closed. Its writes are applied only while it is alive.

    Its loss cancels the bodies of its locks, but not its own. Close a lost session too, once its work has stopped.
    """

    def __init__(self, session: Session, threads: PerProcess[Threads]) -> None:
        super().__init__(session, threads)
        self.owner = session.owner
        """The public name, which appears in the stat of the session's ephemeral znodes."""
        self.timeout = session.timeout
        """The timeout that the server granted."""
        self._description = f"the session {self.owner}"
        self._session = session
        self._lost = asyncio.Event()
        OnEnd(session._lease, in_loop(self._lost.set))

    @property
    def lost(self) -> asyncio.Event:
        """An Event that is set when the session is lost or closed."""
        if not self.alive:
            self._lost.set()
        return self._lost

    @property
    def alive(self) -> bool:
        """Whether the session is certain not to have expired."""
        return self._session.alive

    def lock(
        self,
        path: str,
        data: Data = b"",
        *,
        timeout: float | None = None,
        shared: bool = False,
        limit: int | None = None,
        acl: str | Sequence[str] = (),
    ) -> Opening[AsyncLock]:
        """Like AsyncClient.lock, but in this session. Each call queues separately, so the lock also excludes tasks."""
        return _acquiring(
            self._threads,
            lambda call: Lock(
                self._session._lease,
                path,
                data,
                timeout=timeout,
                shared=shared,
                limit=limit,
                acl=acl,
                cancel=call.cancel,
                owns_lease=False,
                watch=False,
            ),
        )

    def _start_close(self) -> Call[object]:
        return self._threads.get().release(self._session.close)


class AsyncClient(AsyncZnodes, AsyncClosing):
    """A client of one cluster, for asyncio. It has the arguments and the calls of Client, which describes them.

    A call whose result must be closed or released can be used in `async with`, or be awaited. A lost lock, leadership
    or claim cancels the body of its `async with`. To end a wait, cancel its task, which leaves nothing behind.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        shuffle: bool = False,
        user: str | None = None,
        password: str | None = None,
        token: str | None = None,
        token_file: str | os.PathLike[str] | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float = 15,
        session_timeout: float = 30,
        name: str | None = None,
    ) -> None:
        self._client = _SettlingClient(
            endpoints,
            shuffle=shuffle,
            user=user,
            password=password,
            token=token,
            token_file=token_file,
            tls=tls,
            timeout=timeout,
            session_timeout=session_timeout,
            name=name,
        )
        super().__init__(self._client, self._client.threads)

    @classmethod
    def from_env(
        cls: type[_Self],
        endpoints: str | Sequence[str] | None = None,
        *,
        shuffle: bool = False,
        user: str | None = None,
        password: str | None = None,
        token: str | None = None,
        token_file: str | os.PathLike[str] | None = None,
        tls: ssl.SSLContext | None = None,
        timeout: float = 15,
        session_timeout: float = 30,
        name: str | None = None,
    ) -> _Self:
        """Returns a client that connects as the `holt` command would, like Client.from_env."""
        settings = connection_settings(endpoints, user, password, token, token_file, tls)
        return cls(**settings, shuffle=shuffle, timeout=timeout, session_timeout=session_timeout, name=name)

    def _opening(
        self, start: Callable[[], _Blocking], wrap: Callable[[_Blocking], Handle], *, local: bool = False
    ) -> Opening[Handle]:
        """Opens an object that must be closed. `local` marks one that needs no quorum."""

        async def wait() -> Handle:
            threads = self._threads.get()
            pool = threads.reads if local else threads.writes
            return wrap(await threads.run(pool, lambda _: start(), discard=lambda opened: opened.close()))

        return Opening(wait())

    async def sync(self) -> int:
        """Makes later reads include every write that any client has completed, and returns the zxid."""
        return await self._call(lambda scope: scope._cluster.sync(scope._lifetime, scope.timeout))

    def session(self, timeout: float | None = None) -> Opening[AsyncSession]:
        """Opens a session. The server adjusts the timeout to its limits."""
        return self._opening(lambda: self._client.session(timeout), lambda opened: AsyncSession(opened, self._threads))

    def lock(
        self,
        path: str,
        data: Data = b"",
        *,
        timeout: float | None = None,
        shared: bool = False,
        limit: int | None = None,
        acl: str | Sequence[str] = (),
    ) -> Opening[AsyncLock]:
        """Waits for a lock, in a session of its own. It raises LockTimeout if the lock is busy after `timeout`."""
        client = self._client
        return _acquiring(
            self._threads,
            lambda call: client._acquire(path, data, timeout, shared, limit, acl, call.cancel, watch=False),
        )

    def elect(
        self, path: str, data: Data, *, timeout: float | None = None, acl: str | Sequence[str] = ()
    ) -> Opening[AsyncLock]:
        """Waits, through any outage, until this client is the leader. It leads while it holds the returned lock."""
        return _acquiring(
            self._threads,
            lambda call: self._client._acquire(
                path, data, timeout, False, None, acl, call.cancel, standby=True, watch=False
            ),
        )

    async def enqueue(
        self, queue: str, data: Data, *, acl: str | Sequence[str] = (), key: str | None = None
    ) -> Enqueued:
        """Adds an item to the end of a queue, which need not exist."""
        return await self._call(lambda scope: enqueue(scope, queue, data, acl, key), key=key)

    def take(
        self,
        queue: str,
        *,
        timeout: float | None = None,
        backoff: float = 1,
        dead_letter: str | None = None,
        max_attempts: int | None = None,
        acl: str | Sequence[str] = (),
    ) -> Opening[AsyncJob]:
        """Waits for an item and claims it. The end of the `async with` finishes the item."""

        def claim(call: Call[Any]) -> Job:
            return self._client.take(
                queue,
                timeout=timeout,
                backoff=backoff,
                dead_letter=dead_letter,
                max_attempts=max_attempts,
                acl=acl,
                cancel=call.cancel,
            )

        async def wait() -> AsyncJob:
            threads = self._threads.get()
            return AsyncJob(await threads.run(threads.waits, claim, discard=Job.release), self._threads)

        return Opening(wait())

    @overload
    async def wait_for(self, path: str, *, absent: Literal[False] = False, timeout: float | None = None) -> Znode: ...

    @overload
    async def wait_for(self, path: str, *, absent: bool, timeout: float | None = None) -> Znode | None: ...

    async def wait_for(self, path: str, *, absent: bool = False, timeout: float | None = None) -> Znode | None:
        """Returns a znode as soon as it exists, or with `absent` waits until it does not."""
        threads = self._threads.get()
        return await threads.run(
            threads.waits, lambda call: self._client.wait_for(path, absent=absent, timeout=timeout, cancel=call.cancel)
        )

    def leader(self, path: str) -> Opening[AsyncLive[Leader | None]]:
        """Follows the leader of an election."""
        return self._opening(lambda: self._client.leader(path), AsyncLive, local=True)

    def register(self, path: str, data: Data = b"", *, acl: str | Sequence[str] = ()) -> Opening[AsyncRegistration]:
        """Keeps an ephemeral znode at `path`, replacing one that an earlier process has left there."""
        return self._opening(
            lambda: self._client.register(path, data, acl=acl), lambda opened: AsyncRegistration(opened, self._threads)
        )

    def members(self, path: str) -> Opening[AsyncLive[dict[str, bytes]]]:
        """Follows the names and data of a znode's children, such as registrations. The znode need not exist."""
        return self._opening(lambda: self._client.members(path), AsyncLive, local=True)

    def live(self, path: str, parse: Callable[[bytes], T]) -> Opening[AsyncLive[T]]:
        """Follows the parsed data of a znode. `parse` is an ordinary function, which runs in another thread."""
        require_ordinary_function(parse, "parse")
        return self._opening(lambda: self._client.live(path, parse), AsyncLive, local=True)

    def live_document(
        self,
        path: str,
        parse: Callable[[dict[str, Any]], T],
        *,
        values: Values = "typed",
        slashes: Slashes | None = None,
    ) -> Opening[AsyncLive[T]]:
        """Follows a subtree like `live`. `parse` gets the `value` of each document, and never part of a transaction."""
        require_ordinary_function(parse, "parse")
        return self._opening(
            lambda: self._client.live_document(path, parse, values=values, slashes=slashes), AsyncLive, local=True
        )

    def watch(
        self, path: str, *, recursive: bool = False, initial: bool = False, since: int | None = None
    ) -> Opening[AsyncWatch]:
        """Watches a znode, which need not exist. It reports every change from now on, or after the zxid `since`."""
        return self._opening(
            lambda: self._client.watch(path, recursive=recursive, initial=initial, since=since),
            lambda opened: AsyncWatch(opened, self._threads),
            local=True,
        )

    def _start_close(self) -> Call[object]:
        return self._threads.get().start_close(self._client.close)
