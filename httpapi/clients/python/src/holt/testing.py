"""A throwaway holt server for tests. It runs the real binary on free ports, with its data in a temporary directory.

    with holt.testing.Server(seed={"app": {"port": 8080}}) as server:
        assert server.client().get("/app/port").text == "8080"

This module is also a pytest plugin, which provides the fixture `holt_server`.
"""

import collections
import contextlib
import http.client
import json
import os
import platform
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Iterator, Mapping
from typing import Any

from ._client import Client
from ._session import Session

_POLL_INTERVAL = 0.005
_REQUEST_TIMEOUT = 15
_LOG_LINES = 200
_SETTINGS = {
    "HOLT_NAME": "test",
    "HOLT_HTTP_ADDR": "127.0.0.1:0",
    "HOLT_RAFT_ADDR": "127.0.0.1:0",
    "HOLT_ZOOKEEPER_ADDR": "127.0.0.1:0",
    "HOLT_DISK_RESERVE": "0",
}
_LOG_SETTINGS = {"HOLT_LOG_FORMAT": "json", "HOLT_LOG_LEVEL": "info"}  # The log reports the chosen ports.
_CLIENT_VARIABLES = (
    "HOLT_USER",
    "HOLT_PASSWORD",
    "HOLT_PASSWORD_FILE",
    "HOLT_INHERITED_PASSWORD",
    "HOLT_TOKEN",
    "HOLT_TOKEN_FILE",
    "HOLT_INHERITED_TOKEN",
    "HOLT_CA",
    "HOLT_CERT",
    "HOLT_KEY",
    "HOLT_SESSION",
)
"""The variables that belong to the developer's own cluster, apart from HOLT_ENDPOINTS."""

# The supervisor is the server's parent. Its input ends when the test runner does, even after SIGKILL.
_SUPERVISOR = """
import os, signal, subprocess, sys, threading
try:
    server = subprocess.Popen([sys.argv[1], "serve"], stdin=subprocess.DEVNULL)
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: server.kill())
    threading.Thread(target=lambda: (os.read(0, 1), server.kill()), daemon=True).start()
    server.wait()
finally:
    import shutil
    shutil.rmtree(sys.argv[2], ignore_errors=True)
"""


class Server:
    """A cluster of one member, which is ready when the constructor returns.

    Args:
        seed: The first data: a mapping, or the path of a file or directory that `holt apply` can read. The strings
            of a mapping stay strings, unless `env` has HOLT_SEED_VALUES.
        binary: The location of the program. The default is `holt` on the PATH.
        env: Further settings. The HOLT_ variables of this process are not passed on.
        timeout: The time limit of the start, in seconds.

    Attributes:
        url: The endpoint for clients.
        zookeeper: The host and port for clients of ZooKeeper's protocol.
    """

    def __init__(
        self,
        seed: Mapping[str, Any] | str | os.PathLike[str] | None = None,
        *,
        binary: str | os.PathLike[str] = "holt",
        env: Mapping[str, str] | None = None,
        timeout: float = 30,
    ) -> None:
        if platform.system() == "Windows" and binary == "holt":  # Another binary may be a wrapper.
            raise RuntimeError("holt's server does not run on Windows: run the tests in WSL 2, or start holt in Docker")
        program = shutil.which(os.fspath(binary))
        if program is None:
            raise FileNotFoundError(f"cannot run {os.fspath(binary)!r}: put holt on the PATH, or pass binary=")
        self.url = ""
        self.zookeeper = ""
        self._log: collections.deque[str] = collections.deque(maxlen=_LOG_LINES)
        with contextlib.ExitStack() as cleanup:
            directory = tempfile.mkdtemp(prefix="holt-test-")
            cleanup.callback(shutil.rmtree, directory, ignore_errors=True)
            inherited = {name: value for name, value in os.environ.items() if not name.startswith("HOLT_")}
            settings = {**_SETTINGS, "HOLT_DATA_DIR": os.path.join(directory, "data"), **(env or {}), **_LOG_SETTINGS}
            if isinstance(seed, Mapping):
                settings.setdefault("HOLT_SEED_VALUES", "typed")
                settings["HOLT_SEED"] = os.path.join(directory, "seed.json")
                with open(settings["HOLT_SEED"], "w", encoding="utf-8") as file:
                    json.dump(dict(seed), file, ensure_ascii=False)
            elif seed is not None:
                settings["HOLT_SEED"] = os.fspath(seed)
            self._supervisor = subprocess.Popen(
                [sys.executable, "-I", "-S", "-c", _SUPERVISOR, program, directory],
                env={**inherited, **settings},
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                start_new_session=True,  # It must outlive a signal to the runner's process group.
            )
            self._reader = threading.Thread(target=self._read_log, name="holt-test-log", daemon=True)
            self._reader.start()
            cleanup.callback(self._stop)
            self._await_ready(timeout)
            self._cleanup = cleanup.pop_all()

    @property
    def log(self) -> str:
        """The last lines of the server's log."""
        return "".join(self._log.copy())

    def client(self, **options: Any) -> Client:
        """Returns a new client, which is closed with the server. The options are those of `holt.Client`."""
        return self._cleanup.enter_context(Client(self.url, **options))

    def expire_session(self, session: Session | str) -> None:
        """Ends a session as if it had expired. It also accepts an owner, such as a znode's `stat.ephemeral_owner`."""
        owner = session if isinstance(session, str) else session.owner
        status, body = self._request("DELETE", f"/v1/sessions/{urllib.parse.quote(owner, safe='')}?expire=true")
        if status != http.client.NO_CONTENT:
            raise RuntimeError(f"cannot expire session {owner!r}: {body}")

    def close(self) -> None:
        """Stops the server and deletes its data."""
        self._cleanup.close()

    def __enter__(self) -> "Server":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _stop(self) -> None:
        assert self._supervisor.stdin
        with contextlib.suppress(OSError), self._supervisor.stdin as pipe:
            pipe.write(b"\n")  # Closing is not enough, because a forked process may share the pipe.
        self._supervisor.wait()
        self._reader.join()

    def _read_log(self) -> None:
        assert self._supervisor.stderr
        with self._supervisor.stderr as lines:
            for line in lines:
                self._log.append(line.decode(errors="replace"))
                if b'"msg":"serving' in line:
                    record = json.loads(line)
                    self.zookeeper = record.get("zookeeper", self.zookeeper)
                    if "http" in record:
                        self.url = f"http://{record['http']}"

    def _await_ready(self, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        while self._reader.is_alive():
            with contextlib.suppress(OSError, http.client.HTTPException):
                if self.url and self._request("GET", "/readyz")[0] == http.client.OK:
                    return
            if time.monotonic() > deadline:
                raise TimeoutError(f"holt was not ready within {timeout} s:\n{self.log}")
            time.sleep(_POLL_INTERVAL)
        raise RuntimeError(f"holt exited before it was ready:\n{self.log}")

    def _request(self, method: str, target: str) -> tuple[int, str]:
        connection = http.client.HTTPConnection(self.url.removeprefix("http://"), timeout=_REQUEST_TIMEOUT)
        with contextlib.closing(connection):
            connection.request(method, target)
            response = connection.getresponse()
            return response.status, response.read().decode()


def pytest_configure(config: Any) -> None:
    config.addinivalue_line("markers", "holt(**options): arguments of holt.testing.Server for the fixture holt_server")


def holt_options() -> dict[str, Any]:
    """The arguments of `Server` for `holt_server`. Override this fixture, or use `@pytest.mark.holt(seed=...)`."""
    return {}


def holt_server(request: Any, monkeypatch: Any, holt_options: dict[str, Any]) -> Iterator[Server]:
    """A new holt server for one test. HOLT_ENDPOINTS names it, and the developer's login is unset."""
    options = dict(holt_options)
    for marker in reversed(list(request.node.iter_markers("holt"))):
        if marker.args:
            raise TypeError("pytest.mark.holt takes only keyword arguments, such as seed=")
        options.update(marker.kwargs)
    with Server(**options) as server:
        for name in _CLIENT_VARIABLES:
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv("HOLT_ENDPOINTS", server.url)
        yield server


if _pytest := sys.modules.get("pytest"):  # The package does not depend on pytest.
    holt_options = _pytest.fixture(holt_options)
    holt_server = _pytest.fixture(holt_server)
