"""Runs the operation that its argument names below $P, and then prints $P/d/v. bad_member_test.go runs it."""

import os
import pathlib
import ssl
import sys
import time

import holt

login = {}
if "HOLT_USER" in os.environ:
    login = {
        "user": os.environ["HOLT_USER"],
        "password": pathlib.Path(os.environ["HOLT_PASSWORD_FILE"]).read_text(),
        "tls": ssl.create_default_context(cafile=os.environ["HOLT_CA"]),
    }
path, action = os.environ["P"], sys.argv[1]
with holt.Client(**login) as client:
    if action == "sync":
        client.sync()
    elif action == "put":
        client.put(path + "/x", "1")
    elif action == "lock":
        client.lock(path + "/l")
    elif action == "live":
        value = client.live(path + "/d/v", bytes.decode)
        while value.value != "new":
            time.sleep(0.1)
    print(client.get(path + "/d/v").text)
