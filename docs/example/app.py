"""A small web shop that uses holt for its configuration, its registration, its leader and its queue."""

import contextlib
import functools
import json
import logging
import signal
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import holt

JOBS = "/shop/jobs"
log = logging.getLogger("shop")


@dataclass(frozen=True)
class Config:
    greeting: str
    report_seconds: float


def parse_config(document: dict[str, Any]) -> Config:
    """Raises an exception for a bad release, so that the last good one stays in effect."""
    config = Config(document["greeting"], float(document["report_seconds"]))
    if not 0 < config.report_seconds <= 3600:
        raise ValueError("report_seconds must be positive and at most an hour")
    return config


class Shop:
    """The state of one instance. Reading it sends no request, so the shop keeps serving while holt is down."""

    def __init__(self, client: holt.Client) -> None:
        self.client = client
        self.config = client.live_document("/shop/config", parse_config, values="text")
        self.instances = client.members("/shop/instances")
        self.leader = client.leader("/shop/leader")

    def status(self) -> dict[str, Any]:
        leader, error = self.leader.value, self.config.error
        return {
            "greeting": self.config.value.greeting,
            "config_error": str(error) if error else None,
            "instances": sorted(self.instances.value),
            "leader": leader.data.decode() if leader else None,
        }

    def schedule_reports(self, address: str, stopping: threading.Event) -> None:
        """Queues a report in each period while this instance leads, and otherwise waits as a standby."""
        while not stopping.is_set():
            try:
                with self.client.elect("/shop/leader", address, cancel=stopping) as leadership:
                    while leadership.held and not stopping.is_set():
                        # The transaction fails if the leadership has ended, even if this process has not noticed.
                        fenced = leadership.transaction()
                        fenced.create(f"{JOBS}/item-", "report", sequential=True, parents=True).commit()
                        stopping.wait(self.config.value.report_seconds)
            except holt.HoltError as error:
                if not stopping.wait(1):
                    log.warning("standing for election again: %s", error)


class Handler(BaseHTTPRequestHandler):
    def __init__(self, shop: Shop, *arguments: Any) -> None:
        self.shop = shop
        super().__init__(*arguments)

    def do_GET(self) -> None:
        self.respond(200, self.shop.status())

    def do_POST(self) -> None:
        """Queues an order. A caller that sends an Idempotency-Key can repeat the request without ordering twice."""
        key = self.headers["Idempotency-Key"]
        try:
            self.respond(202, {"job": self.shop.client.enqueue(JOBS, "order", key=key).path})
        except holt.HoltError as error:
            status = {"bad_arguments": 400, "outcome_unknown": 504}.get(error.code, 503)
            self.respond(status, {"error": str(error)})

    def respond(self, status: int, body: dict[str, Any]) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode() + b"\n")


@contextlib.contextmanager
def running(client: holt.Client, port: int = 0) -> Iterator[str]:
    """Runs an instance for the duration of a block, and yields its address."""
    shop, stopping = Shop(client), threading.Event()
    with ThreadingHTTPServer(("127.0.0.1", port), functools.partial(Handler, shop)) as server:
        address = f"127.0.0.1:{server.server_port}"
        scheduler = threading.Thread(target=shop.schedule_reports, args=(address, stopping))
        scheduler.start()
        threading.Thread(target=server.serve_forever).start()
        try:
            with client.register(f"/shop/instances/{address}"):
                yield address
        finally:
            stopping.set()
            server.shutdown()
            scheduler.join()


def main(port: str = "8080") -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with holt.Client.from_env(session_timeout=10) as client, running(client, int(port)) as address:
        print(f"http://{address}", flush=True)
        threading.Event().wait()


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main(*sys.argv[1:])
