"""A WSGI application whose client is created before gunicorn forks, and before gevent replaces threads and sockets."""

import gevent.event
import holt

REQUESTS = 8

client = holt.Client()
colour = holt.Client().live("/colour", bytes.decode)
arrived = []
together = gevent.event.Event()


def app(environ, respond):
    """Responds with the colour. Requests for any path but the root wait for each other, and then take that lock."""
    if environ["PATH_INFO"] != "/":
        arrived.append(environ)
        if len(arrived) == REQUESTS:
            together.set()
        together.wait(60)
        client.lock(environ["PATH_INFO"]).release()
    respond("200 OK", [])
    return [colour.value.encode()]
