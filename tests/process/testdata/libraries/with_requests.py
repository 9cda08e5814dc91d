"""Runs the scenarios of libraries_test.go with requests."""

import json
import sys

import requests

api: str = sys.argv[1]
path: str = sys.argv[2]
znode = f"{api}/znodes{path}"
http = requests.Session()
text = http.get(f"{api}/znodes/text").content

first = http.put(znode, params={"parents": True}).headers
print("swap", *(http.put(znode, text, headers={"If-Match": first["ETag"]}).status_code for _ in range(2)))

session_id = http.post(f"{api}/sessions", params={"timeout": "5 minutes"}, data=iter([])).json()["id"]
session = f"{api}/sessions/{session_id}"
responses = [
    http.post(f"{session}/keepalive", json={}),
    http.post(f"{api}/keepalive", session_id),
    http.delete(session),
    http.post(f"{session}/keepalive"),
]
print("session", *(response.status_code for response in responses))

changed = http.get(znode, params={"wait": "1m"}, headers={"If-None-Match": first["ETag"]})
unchanged = http.get(znode, params={"wait": "50ms"}, headers={"If-None-Match": changed.headers["ETag"]})
print("poll", changed.content.decode(), unchanged.status_code)

position = {"Last-Event-ID": first["Holt-Zxid"]}
stream = http.get(f"{api}/watch{path}?include=data", params={"once": True}, headers=position, stream=True)
for line in stream.iter_lines(decode_unicode=True):
    if line.startswith("data:"):
        for event in json.loads(line.removeprefix("data:")).get("events", []):
            print("stream", event["data"])
