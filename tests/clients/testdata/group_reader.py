"""Follows a group, and prints the CPU seconds until it has the member "last". See BenchmarkBurstInAGroup."""

import sys
import time

import holt

path, reader = sys.argv[1:]


def await_member(name):
    if reader == "iterates":
        next(value for value in group if name in value)
    while name not in group.value:
        time.sleep(0.01)


with holt.Client() as client:
    group = client.members(path)
    client.create(f"{path}/first")
    await_member("first")
    print("following")
    began = time.process_time()
    await_member("last")
    print(time.process_time() - began)
