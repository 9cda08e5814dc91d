"""Each test gets its own holt server, with the same seed as the application."""

import json
import pathlib
import time
import unittest
import urllib.request

import app
import holt


class ShopTest(unittest.TestCase):
    def setUp(self):
        seed = pathlib.Path(__file__).with_name("seed.yaml")
        self.server = holt.testing.Server(seed=seed)
        self.addCleanup(self.server.close)

    def await_status(self, address, condition):
        for _ in range(600):
            with urllib.request.urlopen(f"http://{address}") as response:
                status = json.load(response)
            if condition(status):
                return
            time.sleep(0.05)
        self.fail(f"the status is still {status}")

    def test_a_value_of_the_wrong_type_is_refused(self):
        client = self.server.client()
        with self.assertRaises(holt.WrongType):
            client.put_document("/shop/config", {"greeting": "Hi", "report_seconds": "often"})
        self.assertEqual(client.document("/shop/config").value, {"greeting": "Hello", "report_seconds": 10})

    def test_a_bad_release_is_ignored_whole(self):
        client = self.server.client()
        with app.running(client) as address:
            client.put_document("/shop/config", {"greeting": "Hi", "report_seconds": 0})
            self.await_status(address, lambda status: status["config_error"] and status["greeting"] == "Hello")
            client.put_document("/shop/config", {"report_seconds": 5})
            self.await_status(address, lambda status: not status["config_error"] and status["greeting"] == "Hi")

    def test_a_standby_takes_over(self):
        client = self.server.client()
        with app.running(client) as first:
            self.await_status(first, lambda status: status["leader"] == first)
            with app.running(self.server.client()) as second:
                entry = client.leader("/shop/leader").value.path
                self.server.expire_session(client.get(entry).stat.ephemeral_owner)
                self.await_status(first, lambda status: status["leader"] == second)
