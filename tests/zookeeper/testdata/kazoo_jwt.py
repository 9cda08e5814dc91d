"""A kazoo client that reads JWTs and the commands create and check from standard input. Usage: kazoo_jwt.py HOSTS"""

import sys

from kazoo.client import KazooClient, KazooState
from kazoo.security import CREATOR_ALL_ACL

states = []


def record(state):
    states.append(state)
    if state == KazooState.CONNECTED:
        print("connected")


client = KazooClient(sys.argv[1], timeout=60, command_retry={"max_tries": -1})
client.add_listener(record)
client.start(180)
session = client.client_id[0]
for line in map(str.strip, sys.stdin):
    if line == "create":
        client.retry(client.create, "/mine", acl=CREATOR_ALL_ACL, ephemeral=True)
        print("created")
    elif line == "check":
        _, stat = client.retry(client.get, "/mine", watch=lambda event: None)
        assert stat.ephemeralOwner == session == client.client_id[0], stat
        print("owner after", states.count(KazooState.SUSPENDED), "disconnections")
    else:
        client.add_auth("digest", "jwt:" + line)
        print("added")
