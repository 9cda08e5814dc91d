"""The entry point of the package."""

import contextlib
import functools
import math
import os
import random
import ssl
import threading
from collections.abc import Callable, Sequence
from typing import Any, Literal, TypeVar, overload

from ._closer import Closer
from ._cluster import Cluster
from ._credentials import Credentials
from ._environment import connection_settings
from ._errors import Closed, HoltError, SessionExpired, Unavailable
from ._http import Endpoint
from ._lease import Lease
from ._lifetime import MAX_BACKOFF, Cancellable, Closing, Lifetime, PerProcess, Stopwatch, log, new_mutex, wind_down
from ._live import Leader, Live, group_members, leaders, parsed_documents, parsed_values
from ._lock import Lock, hold_async
from ._mirror import Hub
from ._queue import Enqueued, Job, Rules, Worker, enqueue, work_async
from ._registration import Registration
from ._session import Session
from ._wait import Wait, wait_async, wait_for_znode
from ._watch import Watch
from ._znodes import Data, Slashes, Values, Znode, Znodes, to_bytes

T = TypeVar("T")
_Self = TypeVar("_Self", bound="Client")

MAX_LOST_SESSIONS = 1000
"""How many lost sessions a client remembers in order to close them with itself. Older ones are left to expire."""


class Client(Znodes, Closing):
    """A client of one cluster. It connects when it is first used.

    If the variable HOLT_SYNC is "required", as it is under `holt lock`, the client calls `sync` before its first read.

    Args:
        endpoints: The URLs of all members, as a list or separated by commas. The default is the variable
            HOLT_ENDPOINTS, or else http://127.0.0.1:7070.
        shuffle: Tries the endpoints in a random order, which spreads a fleet of clients over the members.
        user, password: A login.
        token: A token, instead of a login.
        token_file: A file whose first line is a token. It is read again when a member rejects the token.
        tls: The CAs to trust and the client certificate. The default trusts the system's CAs.
        timeout: The time limit of a call, including its retries.
        session_timeout: How long the locks and registrations of a dead process outlive it.
        name: A label for this client's sessions and jobs, which operators see. The default is HOST:PID.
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
        if endpoints is None:
            endpoints = os.environ.get("HOLT_ENDPOINTS") or "127.0.0.1:7070"
        urls = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        members = [Endpoint(url.strip(), tls) for url in urls if url.strip()]
        if not members:
            raise ValueError("at least one endpoint is required")
        if shuffle:
            random.SystemRandom().shuffle(members)  # Every instance may have called random.seed with the same value.
        if not (0 < timeout < math.inf and 0 < session_timeout < math.inf):
            raise ValueError("timeout and session_timeout must be positive numbers of seconds")
        sync = os.environ.get("HOLT_SYNC", "").strip()
        if sync not in ("", "required"):
            raise ValueError(f'HOLT_SYNC must be "required" or empty, not {sync!r}')
        super().__init__(Cluster(members, Credentials(user, password, token, token_file), timeout), Lifetime())
        self._cluster.needs_sync = bool(sync)
        self._session_timeout, self._name = session_timeout, name
        self._mutex = PerProcess(new_mutex)  # Guards _leases.
        self._leases: list[Lease] = []
        self._background = Lifetime()  # Ends before the sessions do, so that no registration opens a new one.
        self._closers = PerProcess(functools.partial(Closer, self._cluster))
        self._hubs = PerProcess(functools.partial(Hub, self._cluster, self._background))
        self._workers = PerProcess(functools.partial(Worker, self.session, name))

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
        """Returns a client that connects as the `holt` command would, also under `holt lock`.

        The endpoints, the login and the TLS files come from the command's variables, unless an argument replaces them.
        """
        settings = connection_settings(endpoints, user, password, token, token_file, tls)
        return cls(**settings, shuffle=shuffle, timeout=timeout, session_timeout=session_timeout, name=name)

    def sync(self) -> int:
        """Makes later reads include every write that any client has completed, and returns the zxid.

        It needs a quorum. A short program should call it first, because a new client accepts any member's state.
        """
        return self._cluster.sync(self._lifetime)

    def session(self, timeout: float | None = None) -> Session:
        """Opens a session. The server adjusts the timeout to its limits."""
        self._background.check()
        timeout = self._session_timeout if timeout is None else timeout
        lease = Lease(self._cluster, self._closers.get(), self._lifetime, timeout, self._name)
        try:
            lease.start()
            self._remember(lease)
            self._background.check()
            return Session(lease)
        except BaseException:  # A signal handler, such as that of a time limit, can raise an exception at any point.
            lease.close()
            raise

    def _remember(self, lease: Lease) -> None:
        """Records a session, so that `close` ends it."""
        with self._mutex.get():
            lost = [other for other in self._leases if other.reason() and not other.closed]
            forgotten = set(lost[:-MAX_LOST_SESSIONS])
            self._leases = [other for other in self._leases if not other.closed and other not in forgotten] + [lease]

    def lock(
        self,
        path: str,
        data: Data = b"",
        *,
        timeout: float | None = None,
        shared: bool = False,
        limit: int | None = None,
        acl: str | Sequence[str] = (),
        cancel: threading.Event | None = None,
    ) -> Lock:
        """Waits for a lock, in a session of its own. Waiters are served in order, and keep their place in a failover.

        It raises LockTimeout if the lock is still busy after `timeout`, which may be 0. A `shared` lock admits other
        shared holders, and `limit` makes it a semaphore. Other clients can read `data`. Setting `cancel` ends the wait
        with Cancelled. If an outage or a restore ends the waiter's session, it queues again with a new one.
        """
        return self._acquire(path, data, timeout, shared, limit, acl, cancel)

    def lock_async(
        self,
        path: str,
        data: Data = b"",
        *,
        timeout: float | None = None,
        shared: bool = False,
        limit: int | None = None,
        acl: str | Sequence[str] = (),
    ) -> contextlib.AbstractAsyncContextManager[Lock]:
        """Like `lock`, for `async with`. A task that is cancelled leaves the queue or releases the lock."""
        return hold_async(
            lambda cancel: self.lock(path, data, timeout=timeout, shared=shared, limit=limit, acl=acl, cancel=cancel)
        )

    def elect(
        self,
        path: str,
        data: Data,
        *,
        timeout: float | None = None,
        acl: str | Sequence[str] = (),
        cancel: threading.Event | None = None,
    ) -> Lock:
        """Waits until this client is the leader. It leads while it holds the returned lock. Observers see `data`.

        Unlike `lock`, it also waits out an outage that has already begun, provided that the client has worked before.
        """
        return self._acquire(path, data, timeout, False, None, acl, cancel, standby=True)

    def _acquire(
        self,
        path: str,
        data: Data,
        timeout: float | None,
        shared: bool,
        limit: int | None,
        acl: str | Sequence[str],
        cancel: threading.Event | None,
        *,
        standby: bool = False,
        watch: bool = True,
    ) -> Lock:
        """Waits for a lock, in as many sessions as that takes. Only a standby outlasts the failure of the first one."""
        began = Stopwatch()
        timeout = math.inf if timeout is None else timeout
        outlasts_outages = standby
        while True:
            session = None
            try:
                session = self.session()
                outlasts_outages = True
                left = timeout - began.elapsed()
                return Lock(
                    session._lease,
                    path,
                    data,
                    timeout=left,
                    shared=shared,
                    limit=limit,
                    acl=acl,
                    cancel=cancel,
                    owns_lease=True,
                    watch=watch,
                )
            except HoltError as error:
                deliberate = error.problem.get("reason") in ("killed", "closed")
                expired = isinstance(error, SessionExpired) and (error.restored or not deliberate)
                no_route = session is None and error.code == HoltError.code
                outage = expired or no_route or isinstance(error, Unavailable)
                if not (outage and outlasts_outages) or not self._cluster.reached or began.elapsed() >= timeout:
                    raise
                log.warning("still waiting for lock %r: %s", path, error)
            except BaseException:
                if session:
                    session.close()
                raise
            with contextlib.closing(Cancellable(self._background, cancel)) as waiting:
                waiting.sleep(MAX_BACKOFF)

    def enqueue(self, queue: str, data: Data, *, acl: str | Sequence[str] = (), key: str | None = None) -> Enqueued:
        """Adds an item to the end of a queue, which need not exist."""
        return enqueue(self, queue, data, acl, key)

    def take(
        self,
        queue: str,
        *,
        timeout: float | None = None,
        backoff: float = 1,
        dead_letter: str | None = None,
        max_attempts: int | None = None,
        acl: str | Sequence[str] = (),
        cancel: threading.Event | None = None,
    ) -> Job:
        """Waits for an item and claims it. Use the result in a `with` block, which finishes the item.

        An exception in the block delays the item by `backoff`, which doubles with each attempt up to 5 minutes. With
        `dead_letter`, the item moves to that queue after `max_attempts`, or 5. The wait outlasts outages. It raises
        WaitTimeout after `timeout`, which may be 0, and Cancelled once `cancel` is set.
        """
        rules = Rules(queue, backoff, dead_letter, max_attempts, acl)
        return self._workers.get().take(rules, Wait(self._cluster, self._background, timeout, cancel))

    def take_async(
        self,
        queue: str,
        *,
        timeout: float | None = None,
        backoff: float = 1,
        dead_letter: str | None = None,
        max_attempts: int | None = None,
        acl: str | Sequence[str] = (),
    ) -> contextlib.AbstractAsyncContextManager[Job]:
        """Like `take`, for `async with`. A task that is cancelled stops waiting, or returns its item at once."""
        rules = Rules(queue, backoff, dead_letter, max_attempts, acl)
        return work_async(
            lambda cancel: self._workers.get().take(rules, Wait(self._cluster, self._background, timeout, cancel))
        )

    @overload
    def wait_for(
        self,
        path: str,
        *,
        absent: Literal[False] = False,
        timeout: float | None = None,
        cancel: threading.Event | None = None,
    ) -> Znode: ...

    @overload
    def wait_for(
        self, path: str, *, absent: bool, timeout: float | None = None, cancel: threading.Event | None = None
    ) -> Znode | None: ...

    def wait_for(
        self, path: str, *, absent: bool = False, timeout: float | None = None, cancel: threading.Event | None = None
    ) -> Znode | None:
        """Returns a znode as soon as it exists, or with `absent` waits until it does not. It ends like `take`."""
        return wait_for_znode(Wait(self._cluster, self._background, timeout, cancel), path, absent)

    @overload
    async def wait_for_async(
        self, path: str, *, absent: Literal[False] = False, timeout: float | None = None
    ) -> Znode: ...

    @overload
    async def wait_for_async(self, path: str, *, absent: bool, timeout: float | None = None) -> Znode | None: ...

    async def wait_for_async(self, path: str, *, absent: bool = False, timeout: float | None = None) -> Znode | None:
        """Like `wait_for`, for asyncio."""
        return await wait_async(lambda cancel: self.wait_for(path, absent=absent, timeout=timeout, cancel=cancel))

    def leader(self, path: str) -> Live[Leader | None]:
        """Follows the leader of an election."""
        return Live(self._hubs, path, lambda: leaders(self._cluster, self._background, path), "subtree")

    def register(self, path: str, data: Data = b"", *, acl: str | Sequence[str] = ()) -> Registration:
        """Keeps an ephemeral znode at `path`, replacing one that an earlier process has left there."""
        return Registration(self.session, self._background, path, to_bytes(data), acl)

    def members(self, path: str) -> Live[dict[str, bytes]]:
        """Follows the names and data of a znode's children, such as registrations. The znode need not exist."""
        return Live(self._hubs, path, lambda: group_members(path), "subtree")

    def live(self, path: str, parse: Callable[[bytes], T]) -> Live[T]:
        """Follows the parsed data of an existing znode. The value stays if the znode is deleted or `parse` raises."""
        return Live(self._hubs, path, lambda: parsed_values(path, parse), "znode")

    def live_document(
        self,
        path: str,
        parse: Callable[[dict[str, Any]], T],
        *,
        values: Values = "typed",
        slashes: Slashes | None = None,
    ) -> Live[T]:
        """Follows a subtree like `live`. `parse` gets the `value` of each document, and never part of a transaction."""
        query = {"values": values, "slashes": slashes}
        new_view = functools.partial(parsed_documents, self._cluster, self._background, path, parse, query)
        return Live(self._hubs, path, new_view, "document")

    def watch(self, path: str, *, recursive: bool = False, initial: bool = False, since: int | None = None) -> Watch:
        """Watches a znode, which need not exist. It reports every change after this call, or after the zxid `since`.

        With `initial`, the first event is a reset, and every reset contains the watched znodes.
        """
        return Watch(self._cluster, self._background, path, recursive=recursive, initial=initial, since=since)

    def close(self) -> None:
        """Closes the client's sessions, locks, registrations, watches and connections."""
        closed = Closed("the client is closed")
        self._background.end(closed)
        with self._mutex.get():
            leases, self._leases = self._leases, []

        def close_sessions() -> None:
            for lease in leases:
                lease.close()
            self._closers.get().close()

        wind_down(close_sessions)
        self._lifetime.end(closed)
        for endpoint in self._cluster.endpoints:
            endpoint.close()
