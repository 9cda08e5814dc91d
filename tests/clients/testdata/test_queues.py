"""Tests the queues of the installed Python package. queues_test.go provides the members."""

import asyncio
import json
import pathlib
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import holt
from test_client import Case, eventually, forward, lose, run_holt


class Queues(Case):
    def status(self):
        return json.loads(forward("GET", f"/v1/queues{self.path}", {}, b"")[2])

    def test_an_item_costs_three_requests_and_repeated_polls_of_an_empty_queue_only_read(self):
        """Enqueuing, claiming and finishing an item take one request each, after one request to open the session. Of
        three takes from the empty queue, only the first sends a POST.
        """
        methods = []

        def count(method, target, *rest):
            if target.startswith("/v1/") and not target.startswith("/v1/watch") and "keepalive" not in target:
                methods.append(method)
            return forward(method, target, *rest)

        client = self.connect(self.relay(count))
        for _ in range(5):
            item = client.enqueue(self.path, b"\xff")
            with client.take(self.path) as job:
                job.on_finish.create(f"{self.path}/result-{job.uid}", job.data)
            self.assertEqual(self.client.wait_for(f"{self.path}/result-{item.uid}", timeout=0).data, b"\xff")
        for _ in range(3):
            self.assertRaises(holt.WaitTimeout, client.take, self.path, timeout=0)
        self.assertEqual(methods, ["POST"] * (1 + 5 * 3 + 1) + ["GET"] * 2)

    def test_uids_match_the_shared_vectors(self):
        """Enqueued derives the item UIDs that item_uids.json lists."""
        for vector in json.loads(pathlib.Path(__file__).with_name("item_uids.json").read_bytes()):
            self.assertEqual(holt.Enqueued(vector["path"], vector["id"]).uid, vector["uid"])

    def test_a_refused_return_is_repeated(self):
        """If a proxy refuses finish(), fail() or release(), the client keeps trying in the background to return the
        item, which becomes ready again once the refusals stop.
        """
        refusing = threading.Event()
        refused = []

        def refuse(method, target, *rest):
            if refusing.is_set() and target.startswith(("/v1/txn", "/v1/claims")):
                refused.append(target)
                return 404, {}, b"no route"
            return forward(method, target, *rest)

        def finish(job):
            self.assertRaises(holt.HoltError, job.finish)

        client = self.connect(self.relay(refuse))
        self.client.enqueue(self.path, "sweep")
        endings = {"finish": finish, "fail": lambda job: job.fail("no broom"), "release": holt.Job.release}
        for name, settle in endings.items():
            job = client.take(self.path, backoff=0, timeout=60)
            refusing.set()
            settle(job)
            refused.clear()
            # The retries in the background must be refused too.
            eventually(lambda: len(refused) >= 2, lambda name=name: f"the retries {refused} after {name}()")
            refusing.clear()
        eventually(lambda: self.status()["ready"] == 1, self.status)

    def test_lost_session_is_closed_after_its_last_job(self):
        """A worker's session is lost while it has two jobs. The client closes the session, which returns both items to
        the queue, only after the second job has ended.
        """
        client, _ = self.connect_with_outage()
        for data in "ab":
            self.client.enqueue(self.path, data)
        first = client.take(self.path)
        last = client.take(self.path)
        lose(first)
        self.assertRaises(holt.ClaimLost, first.__enter__)
        self.assertRaises(holt.WaitTimeout, self.client.take, self.path, timeout=0.5)
        self.assertRaises(holt.ClaimLost, last.finish)
        eventually(lambda: self.status()["ready"] == 2, self.status)

    def test_session_that_is_lost_after_its_last_job_is_closed(self):
        """A worker releases its job during an outage, and its session is then lost. The client closes that session once
        the outage ends, so the item becomes ready again.
        """
        client, down = self.connect_with_outage()
        self.client.enqueue(self.path, "sweep")
        job = client.take(self.path)
        down.set()
        job.release()
        lose(job)
        down.clear()
        eventually(lambda: self.status()["ready"] == 1, self.status)

    def test_an_item_whose_on_finish_transaction_fails_stays_queued_with_the_reason(self):
        self.client.enqueue(self.path, "sweep")
        with self.assertRaises(holt.NoNode), self.client.take(self.path, backoff=300) as job:
            job.on_finish.create("/missing/result")
        self.assertIn("/missing", self.status()["items"][0]["reason"])

    def test_a_lost_claim_writes_no_result(self):
        """A job whose claim was deleted and taken over raises ClaimLost and does not commit its on_finish ops."""
        self.client.enqueue(self.path, "sweep")
        with self.assertRaises(holt.ClaimLost), self.client.take(self.path) as job:
            job.on_finish.create(f"{self.path}/result")
            self.client.delete(f"{job.path}/taken")
            successor = self.client.take(self.path)
            self.assertTrue(job.lost.wait(60), "lost was not set within 60 s after the claim was taken over")
        successor.finish()
        self.assertEqual(self.client.children(self.path), [])

    def test_a_full_queue_drains_with_children_and_dead_letters(self):
        """A queue at its hard quota can be emptied, even if its items have children or must move to the dead-letter
        queue.
        """
        queue, failed = f"{self.path}/jobs", f"{self.path}/failed"
        for data in ["bad", "abandoned", "good"]:
            self.client.create(self.client.enqueue(queue, data).path + "/progress")
        quota = b'{"count":8,"bytes":16,"hard":true}'
        forward("PUT", f"/v1/quotas{self.path}", {"Content-Type": "application/json"}, quota)
        self.assertRaisesRegex(holt.HoltError, "quota_exceeded", self.client.enqueue, queue, "")
        rules = {"backoff": 0, "dead_letter": failed, "max_attempts": 2}
        for _ in range(2):
            with self.assertRaises(ValueError), self.client.take(queue, **rules) as job:
                int(job.text)
        for _ in range(2):
            self.client.take(queue, **rules).release()
        with self.client.take(queue, **rules) as job:
            self.assertEqual((job.text, job.attempt), ("good", 1))
        self.assertEqual(self.client.children(queue), [])
        self.assertEqual([run_holt("queue", "take", failed) for _ in range(2)], ["bad", "abandoned"])

    def test_an_abandoned_claim_is_returned(self):
        """If take() fails after the member has applied its claim, the item becomes ready again, and the attempt is
        counted.
        """
        unknown = (504, {"Holt-Zxid": "0", "Retry-After": "3600"}, b'{"code":"outcome_unknown"}')
        refusals = [unknown, (403, {"Holt-Zxid": "0"}, b'{"code":"no_auth"}')]

        def drop(method, target, *rest):
            response = forward(method, target, *rest)
            return refusals.pop(0) if refusals and "/claims" in target else response

        for data in "ab":
            self.client.enqueue(self.path, data)
        self.assertRaises(holt.Unavailable, self.connect(self.relay(drop)).take, self.path, timeout=0)
        eventually(lambda: self.status()["ready"] == 2, self.status)
        self.assertEqual([item["attempt"] for item in self.status()["items"]], [1, 0])

    def test_wait_for_and_take_end_at_their_timeout_or_cancellation_and_take_rejects_invalid_options(self):
        self.assertRaises(holt.WaitTimeout, self.client.wait_for, self.path, timeout=0.05)
        self.client.create(self.path)
        self.assertRaises(holt.WaitTimeout, self.client.wait_for, self.path, absent=True, timeout=0.05)
        threading.Timer(0.1, self.client.delete, [self.path]).start()
        self.assertIsNone(self.client.wait_for(self.path, absent=True))
        cancel = threading.Event()
        threading.Timer(0.1, cancel.set).start()
        self.assertRaises(holt.Cancelled, self.client.take, self.path, cancel=cancel)
        for rules in [{"backoff": -1}, {"max_attempts": 2}, {"dead_letter": self.path + "/"}, {"acl": ""}]:
            with self.subTest(rules=rules):
                self.assertRaises(holt.BadArguments, self.client.take, self.path, **rules)

    def test_tasks_wait_outside_the_default_pool_and_can_be_cancelled(self):
        """Waiting take_async() and wait_for_async() calls do not occupy the only thread of asyncio's default executor.
        Cancelling a task during its job returns the item to the queue.
        """

        async def work():
            async with self.client.take_async(self.path) as job:
                job.on_finish.create(f"{self.path}/{job.text}")
                await asyncio.sleep(3600 if job.text == "endless" else 0)

        async def main():
            asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
            workers = [asyncio.create_task(work()) for _ in range(6)]
            results = asyncio.gather(*(self.client.wait_for_async(f"{self.path}/{name}") for name in "abcde"))
            await asyncio.sleep(0.1)
            for name in [*"abcde", "endless"]:
                await asyncio.to_thread(self.client.enqueue, self.path, name)
            await results
            await asyncio.to_thread(eventually, lambda: self.status()["running"] == 1, self.status)
            for worker in workers:
                worker.cancel()

        asyncio.run(main())
        eventually(lambda: self.status()["ready"] == 1, self.status)


if __name__ == "__main__":
    unittest.main()
