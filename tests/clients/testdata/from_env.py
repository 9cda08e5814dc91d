"""Connects with from_env and the options in its second argument. environment_test.go describes the output."""

import asyncio
import json
import sys

import holt

options = {name.replace("File", "_file"): value for name, value in json.loads(sys.argv[2]).items()}
try:
    if sys.argv[1] == "asyncio":
        print(asyncio.run(holt.AsyncClient.from_env(**options).get("/secret")).text)
    elif sys.argv[1] == "plain":
        print(holt.Client(**options).get("/secret").text)
    else:
        print(holt.Client.from_env(**options).get("/secret").text)
except (holt.HoltError, ValueError) as error:
    print(error)
