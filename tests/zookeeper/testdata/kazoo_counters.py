"""Increments two of kazoo's counters below /app for each line of input, and prints them. Usage: kazoo_counters.py HOSTS"""

import sys

from kazoo.client import KazooClient

client = KazooClient(sys.argv[1], timeout=60)
client.start(60)
first, second = client.Counter("/app/first"), client.Counter("/app/second", default=0.0)
for _ in sys.stdin:
    first += 100
    second += 100.0
    print(f"counted {first.value} {second.value:.0f}", flush=True)
