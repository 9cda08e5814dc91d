"""Logs in as kafka with SASL. It reads commands from standard input, and prints each result in angle brackets.

create MECHANISM PASSWORD PATH   log in, create an ephemeral znode that only its creator may use, and stay connected
read MECHANISM PASSWORD PATH     log in, and print the identity in the ACL of a znode
check                            read each created znode with the session that created it
"""

import sys

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.retry import KazooRetry
from kazoo.security import CREATOR_ALL_ACL

creators = {}


def log_in(command, mechanism, password, path):
    options = {
        "DIGEST-MD5": {"mechanism": mechanism, "username": "kafka", "password": password},
        "GSSAPI": {"mechanism": mechanism},
    }.get(mechanism)
    client = KazooClient(sys.argv[1], timeout=60, sasl_options=options)
    try:
        client.start(timeout=60)
        if command == "create":
            client.create(path, acl=CREATOR_ALL_ACL, ephemeral=True)
            creators[path] = client
        client.sync(path)
        client.get(path)
        identity = client.get_acls(path)[0][0].id
        return "%s:%s" % (identity.scheme, identity.id)
    except KazooException as e:
        return type(e).__name__
    finally:
        if command != "create":
            client.stop()


def check():
    retry = KazooRetry(max_tries=100, max_delay=1, ignore_expire=False)
    owners = [retry(client.get, path)[1].ephemeralOwner == client.client_id[0] for path, client in creators.items()]
    return "%d sessions" % sum(owners)


for line in sys.stdin:
    words = line.split()
    print("<%s>" % (check() if words == ["check"] else log_in(*words)))
