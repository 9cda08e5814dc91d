"""A client that is configured by its environment. certificates_test.go describes the commands."""

import os
import sys

import holt


class Subclass(holt.Client):
    def __init__(self, *, tls, **settings):
        assert tls.get_ca_certs(), "a program could not use these settings for its own connections"
        if extra := os.environ.get("EXTRA_CA"):
            tls.load_verify_locations(extra)
        super().__init__(tls=tls, **settings)


def stat_with_constant_ctime(*args, stat=os.stat, **options):
    result = stat(*args, **options)
    return os.stat_result(tuple(result), {"st_mtime_ns": result.st_mtime_ns, "st_ctime_ns": 0})


if os.environ.get("CONSTANT_CTIME"):
    os.stat = stat_with_constant_ctime

client = Subclass.from_env(timeout=60, session_timeout=60)
os.chdir("/")  # The variables may have relative paths.
locks = []

for line in sys.stdin:
    command, path, data, key = [*line.split(), None, None][:4]
    try:
        if command == "lock":
            locks.append(client.lock(path))
        else:
            client.create(path + "/n-", data, sequential=True, key=key)
        print("ok" if all(lock.held for lock in locks) else "lost")
    except holt.HoltError as error:
        print(error.code, repr(str(error)))
