"""A pytest plugin that runs kazoo's own tests against the holt members listed in HOLT_MEMBERS."""

import os

import kazoo.testing.harness

# The tests that do not apply to holt, by a part of their pytest ID. Tests that use no server are left out too.
NOT_APPLICABLE = {
    "test_sasl.py": "It reconfigures the servers for each test. TestSASLLoginsOfRealClients covers SASL.",
    "::TestReconfig::": "Membership is changed with holt cluster, and reconfig is rejected.",
    "::TestReadOnlyMode::": "A member without a quorum does not offer read-only sessions.",
    "test_build.py": "It checks the environment of kazoo's own CI.",
    "test_gevent_handler.py": "It repeats other tests with gevent, which is not installed.",
    "test_eventlet_handler.py": "It repeats other tests with eventlet, which is not installed.",
}


class Member:
    """A member that the Go test stops and starts on request."""

    def __init__(self, index, address):
        self.index, self.address, self.running = index, address, True

    def stop(self):
        self._request("stop", running=False)

    def run(self):
        self._request("start", running=True)

    def _request(self, action, running):
        if self.running != running:
            print("<%s member %d>" % (action, self.index), flush=True)
            input()
            self.running = running


class Cluster(list):
    def start(self):
        for member in self:
            member.run()


CLUSTER = Cluster(Member(*each) for each in enumerate(os.environ["HOLT_MEMBERS"].split()))
kazoo.testing.harness.get_global_cluster = lambda: CLUSTER


def applies(test):
    uses_server = test.cls is not None and issubclass(test.cls, kazoo.testing.harness.KazooTestHarness)
    return uses_server and not any(part in test.nodeid for part in NOT_APPLICABLE)


def pytest_collection_modifyitems(config, items):
    config.hook.pytest_deselected(items=[test for test in items if not applies(test)])
    items[:] = filter(applies, items)
