"""Checks holt.testing without a test framework. Then it prints the URL of a server and waits to be killed."""

import os
import socket
import sys
import unittest.mock

import holt
from holt.testing import Server, holt_server

raises = unittest.TestCase().assertRaisesRegex

with raises(FileNotFoundError, "PATH"):
    Server(binary="./missing")
with unittest.mock.patch("platform.system", return_value="Windows"), raises(RuntimeError, "WSL 2.*Docker"):
    Server()
with raises(RuntimeError, "missing.yaml"):
    Server(seed="missing.yaml")

survivor = Server()
with Server(seed={"app": {"port": 8080, "pin": "1234"}}) as server:
    client = server.client()
    assert client.document("/app").value == {"port": 8080, "pin": "1234"}
    assert client.get("/app/port").text == "8080"
    assert survivor.client().exists("/app") is None
    session = client.session()
    server.expire_session(session)
    with raises(holt.SessionExpired, "expired"):
        session.put("/late", "")
    with raises(RuntimeError, '"reason":"expired"'):
        server.expire_session(session.owner)
    socket.create_connection(server.zookeeper.split(":")).close()
with raises(ConnectionRefusedError, ""):
    socket.create_connection(server.zookeeper.split(":"))
server.close()

# Without pytest, the fixture is a plain generator. It hides the developer's login from from_env.
with unittest.mock.patch.dict(os.environ, HOLT_TOKEN_FILE="missing", HOLT_CA="missing"):
    request = unittest.mock.Mock(**{"node.iter_markers.return_value": []})
    monkeypatch = unittest.mock.Mock(
        setenv=os.environ.__setitem__, delenv=lambda name, raising: os.environ.pop(name, None)
    )
    for _ in holt_server(request, monkeypatch, {}):
        with holt.Client.from_env() as client:
            client.put("/colour", "blue")

print(survivor.url)
sys.stdin.read()
