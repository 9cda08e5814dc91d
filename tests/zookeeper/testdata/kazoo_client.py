"""A kazoo client that a test controls through standard input. Usage: kazoo_client.py HOSTS failover|lock|recovery"""

import queue
import sys

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import BadVersionError, NoAuthError, RolledBackError
from kazoo.security import make_digest_acl

PATIENCE = 180


def connect(**options):
    """Returns a client of the first host that responds."""
    client = KazooClient(sys.argv[1], timeout=60, randomize_hosts=False, command_retry={"max_tries": -1}, **options)
    client.start(PATIENCE)
    return client


def failover(client):
    """Checks that a session, its login and its watch survive the loss of its member."""
    states, values = queue.Queue(), queue.Queue()
    client.add_listener(states.put)
    session = client.client_id[0]
    client.create("/me", None, ephemeral=True)
    client.create("/config", b"initial")
    client.DataWatch("/config", lambda data, stat: values.put(data))
    assert values.get(timeout=PATIENCE) == b"initial"
    client.add_auth("digest", "ann:secret")
    client.create("/private", b"secret", acl=[make_digest_acl("ann", "secret", all=True)])
    print("ready")

    input()
    assert states.get(timeout=PATIENCE) == KazooState.SUSPENDED
    assert states.get(timeout=PATIENCE) == KazooState.CONNECTED
    assert values.get(timeout=PATIENCE) == b"from HTTP"
    data, stat = client.get("/me")
    assert data is None and stat.ephemeralOwner == session == client.client_id[0], (data, stat)
    assert client.get("/private")[0] == b"secret"
    stranger = connect()
    assert isinstance(result_or_error(stranger.get_async("/private")), NoAuthError)
    stranger.stop()

    transaction = client.transaction()
    transaction.create("/rolled-back")
    transaction.check("/config", 99)
    assert [type(result) for result in transaction.commit()] == [RolledBackError, BadVersionError]

    # Each read sees the write before it and not the one after it.
    reads = []
    for i in range(100):
        client.set_async("/config", b"%d" % i)
        reads.append(client.get_async("/config"))
    assert [read.get(timeout=PATIENCE)[0] for read in reads] == [b"%d" % i for i in range(100)]
    client.stop()
    print("passed")


def result_or_error(request):
    request.wait(PATIENCE)
    return request.exception or request.value


def lock(client):
    """Acquires and releases /lock on request. The extra pattern makes kazoo recognize holt's queue entries."""
    mutex = client.Lock("/lock", extra_lock_patterns=["-lock-"])
    for line in sys.stdin:
        if line.strip() == "lock":
            assert client.retry(mutex.acquire)
            print("acquired")
        else:
            assert client.retry(mutex.release)
            print("released")


def recovery(client):
    """Holds /lock until its session is lost, and then takes it again."""
    states = queue.Queue()
    client.add_listener(states.put)
    assert client.Lock("/lock").acquire()
    print("acquired")
    while states.get(timeout=PATIENCE) != KazooState.LOST:
        pass
    print("lost")
    assert client.retry(client.Lock("/lock").acquire)
    print("acquired")


{"failover": failover, "lock": lock, "recovery": recovery}[sys.argv[2]](connect())
