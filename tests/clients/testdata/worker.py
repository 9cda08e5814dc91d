"""Works on /jobs until it is killed. See queues_test.go."""

import time
import traceback

import holt

client = holt.Client(timeout=5, session_timeout=3)
while True:
    try:
        with client.take("/jobs") as job:
            time.sleep(0.3)
            job.on_finish.create(f"/results/{job.uid}").create(f"/results/{job.uid}/{job.token}")
    except holt.HoltError:
        traceback.print_exc(0)
        time.sleep(0.3)
