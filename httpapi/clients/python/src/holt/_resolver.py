"""Name lookups that outlast a slow or dead name server."""

import contextlib
import copy
import ipaddress
import socket
import threading
import time
from dataclasses import dataclass, field
from typing import Any

from ._lifetime import PerProcess, new_mutex, spawn

KNOWN_ADDRESS_DELAY = 0.5
"""How long a lookup may take before connections use the addresses that are already known."""

_NO_SUCH_HOST = {socket.EAI_NONAME, getattr(socket, "EAI_NODATA", socket.EAI_NONAME)}

Address = tuple[socket.AddressFamily, Any]


class LookupPending(TimeoutError):
    """No address is known yet. The lookup continues, so a later attempt of the same call can use its result."""


@dataclass
class _Lookup:
    began: float = field(default_factory=time.monotonic)
    done: threading.Event = field(default_factory=threading.Event)


class Resolver:
    """Finds the addresses of one host. All connections share the lookup in flight."""

    def __init__(self, host: str, port: int) -> None:
        self._host = host
        self._port = port
        self._numeric = False
        with contextlib.suppress(ValueError):
            ipaddress.ip_address(host)
            self._numeric = True
        self._mutex = PerProcess(new_mutex)  # Guards the fields below.
        self._in_flight: PerProcess[list[_Lookup]] = PerProcess(list)  # It has at most one element.
        self._known: list[Address] = []
        self._error: Exception | None = None  # Why the latest lookup failed.

    def resolve(self, timeout: float) -> list[Address]:
        """Returns the host's addresses. If the name servers are slow or out of order, it returns the last ones."""
        if self._numeric:
            return self._query()
        lookup = self._start()
        if self._known:
            timeout = min(timeout / 2, lookup.began + KNOWN_ADDRESS_DELAY - time.monotonic())
        finished = lookup.done.wait(max(0, timeout))
        with self._mutex.get():
            if self._known or (finished and not self._error):
                return self._known
            if finished and self._error:
                raise copy.copy(self._error)  # Threads must not share a traceback.
            earlier = f"; the previous one failed: {self._error}" if self._error else ""
        raise LookupPending(f"the lookup of {self._host} has not finished{earlier}")

    def _start(self) -> _Lookup:
        """Returns the lookup in flight, or a new one."""
        lookup = _Lookup()
        try:
            with self._mutex.get():
                in_flight = self._in_flight.get()
                if in_flight:
                    return in_flight[0]
                in_flight.append(lookup)
            # Under gevent, starting a thread switches to other greenlets, so the mutex must be free.
            spawn("lookup", lambda: self._run(lookup))
        except RuntimeError:  # No thread can be started while the interpreter exits.
            self._run(lookup)
        except BaseException:  # The thread may not have started, and no later connection must wait for it.
            with self._mutex.get():
                self._in_flight.get().clear()
            raise
        return lookup

    def _run(self, lookup: _Lookup) -> None:
        found: list[Address] = []
        failure = None
        try:
            found = self._query()
        except Exception as error:  # noqa: BLE001 (The callers of resolve raise it.)
            failure = error
        with self._mutex.get():
            if not failure or (isinstance(failure, socket.gaierror) and failure.errno in _NO_SUCH_HOST):
                self._known = found
            self._error = failure
            self._in_flight.get().clear()
        lookup.done.set()

    def _query(self) -> list[Address]:
        # The arguments are positional, because eventlet has other names for them.
        return [(info[0], info[4]) for info in socket.getaddrinfo(self._host, self._port, 0, socket.SOCK_STREAM)]
