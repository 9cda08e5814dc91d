"""Makes one call for each line of its input. document_options_test.go describes the fields."""

import asyncio
import json
import logging
import logging.handlers
import sys

import holt

log = logging.handlers.BufferingHandler(1000)
logging.getLogger("holt").addHandler(log)
if sys.argv[1:] == ["asyncio"]:
    client, complete = holt.AsyncClient(timeout=60), asyncio.run
else:
    client, complete = holt.Client(timeout=60), lambda result: result
names = {"dryRun": "dry_run", "ifMatch": "if_match"}


def call(method, path, body=None, **options):
    if method == "read":
        read = complete(client.document(path, **options))
        return {"value": read.value, "etag": read.etag}
    if method == "ops":
        transaction = client.transaction().create(path + "/created", body, **options)
        complete(transaction.put(path + "/put", body, **options).set(path + "/a", body, **options).commit())
        return {}
    if method == "writeBack":
        body = complete(client.document(path, values=options.get("values", "typed"), slashes=options["slashes"])).value
    written = complete(client.put_document(path, body, **options))
    return {"changed": list(written.changes or ()), "warnings": written.warnings, "transaction": written.transaction}


for line in sys.stdin:
    try:
        result = call(**{names.get(name, name): value for name, value in json.loads(line).items()})
    except holt.HoltError as error:
        result = {"code": error.code, "message": str(error)}
    print(json.dumps({**result, "log": "".join(record.getMessage() for record in log.buffer)}))
    log.flush()
