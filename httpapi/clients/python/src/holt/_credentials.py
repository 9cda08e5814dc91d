"""The Authorization header, and the rotation of token files."""

import base64
import codecs
import os
import re
import time

from ._lifetime import log

MAX_TOKEN_FILE = 64 << 10
ROTATION_GRACE = 60.0
"""How long watches, lock waits and closes outlast a rejected token, because its file may be about to be replaced."""


class Credentials:
    def __init__(
        self, user: str | None, password: str | None, token: str | None, token_file: str | os.PathLike[str] | None
    ) -> None:
        if (user is None) != (password is None) or ":" in (user or ""):
            raise ValueError("user and password must be given together, and the user must not contain a colon")
        if sum(login is not None for login in (user, token, token_file)) > 1:
            raise ValueError("only one of user, token and token_file may be given")
        self._file = token_file
        self._accepted = False
        self._rejected_at: float | None = None
        self.header: str | None = None
        if user is not None:
            self.header = "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()
        elif token is not None:
            self.header = _bearer(token, "the token")
        elif token_file is not None:
            self.header = _read_token_file(token_file)

    def observe(self, status: int) -> None:
        """Records the status of a response. A token that works is kept, because members may not know a new one yet."""
        if status == 401 and self._rejected_at is None:
            self._rejected_at = time.monotonic()
        elif status < 300:
            self._accepted, self._rejected_at = True, None
        # Failed logins are rate-limited with 429. A second read of a pipe could block forever.
        if status in (401, 403, 429) and self._file is not None and os.path.isfile(self._file):
            try:
                self.header = _read_token_file(self._file)
            except (OSError, ValueError) as error:
                log.warning("keeping the previous token: %s", error)

    def may_be_rotating(self) -> bool:
        """Reports whether a rejected token is worth retrying."""
        recent = self._rejected_at is None or time.monotonic() - self._rejected_at < ROTATION_GRACE
        return self._file is not None and self._accepted and recent


def first_line(path: str | os.PathLike[str]) -> str:
    """Returns the secret in a file, without a byte order mark or a line ending."""
    with open(path, "rb") as file:
        raw = file.read(MAX_TOKEN_FILE)
    utf16 = raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    text = raw.decode("utf-16" if utf16 else "utf-8-sig", errors="replace")
    return re.split(r"[\r\n]", text)[0]


def _read_token_file(path: str | os.PathLike[str]) -> str:
    return _bearer(first_line(path), f"the first line of {os.fspath(path)}")


def _bearer(token: str, source: str) -> str:
    if not re.fullmatch(r"[!-~]+", token.strip()):
        raise ValueError(f"{source} must contain only the output of 'holt token create'")
    return "Bearer " + token.strip()
