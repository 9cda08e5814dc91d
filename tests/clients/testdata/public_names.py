"""Prints the public names of the package in the form of its reference page."""

import holt
import holt.testing

with holt.testing.Server() as server:
    client = server.client()
    client.enqueue("/queue", "item")
    objects = [
        server,
        client,
        client.transaction(),
        client.session(),
        client.lock("/lock"),
        client.take("/queue"),
        client.register("/registration"),
        client.live("/queue", bytes),
        client.watch("/queue"),
    ]
    names = {"Client", "testing.Server", *set(holt.__all__) - {type(each).__name__ for each in objects}}
    for each in objects:
        # The page lists the calls that a session inherits only for the client.
        shared = dir(holt.Session.__base__) if isinstance(each, holt.Session) else []
        names |= {f"{type(each).__name__}.{name}" for name in dir(each) if name[0] != "_" and name not in shared}
    print(*names, sep="\n")
