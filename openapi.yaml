openapi: 3.1.0
info:
  title: holt
  version: "1"
  license: {name: Apache 2.0, identifier: Apache-2.0}
  description: |
    ZooKeeper's data model as an HTTP service: znodes at URLs, versions in If-Match.

    Every answer carries `Holt-Zxid`: the transaction it made, or the state it was read from. Sent back as a request
    header it bounds how old the next answer may be, whichever server gives it.

    Every error is `application/problem+json` with a `code` of a closed set. A write is done (2xx), not done (4xx, 5xx
    other than 504: safe to send again), or of unknown outcome (504 `outcome_unknown`): sent again under the same
    `Idempotency-Key` it is done once, and its outcome told.

    A request with `Holt-Session` belongs to a session: it renews it, its znodes can be ephemeral, and it is refused with 410
    once the session is over.

    A request with an `X-Request-Id` of 1 to 64 letters, digits, dots, underscores and hyphens has it in its answer, whatever
    that is, and in the log of the server that answers. Any other is passed over.

    `Authorization: Basic` says who asks. Any user with any password is an identity, `digest`, which ACLs can name; where the server has a list of users,
    only these are. The address is another identity, `ip`. What is not permitted is 403 `no_auth`, and credentials that are wrong are 401 `auth_failed`,
    never those of nobody. What a list, a tree or a stream has is left out where its ACL does not permit to read it.

    Web pages of other origins may not write, nor read what comes, but those of the members: their answers say so as CORS has it.

    What has GET has HEAD too. An unknown or repeated query parameter is refused, never overlooked. Before any of this
    applies, what is not HTTP is answered with 400, and a header larger than the limit with 431.
servers:
  - {url: /, description: The member that this document is from.}
security: [{}, {login: []}]
tags:
  - {name: znodes, description: The tree of znodes.}
  - {name: locks, description: "Locks, and elections."}
  - {name: sessions, description: "Sessions, their watches, and streams of events."}
  - {name: operating, description: "The cluster, its health and its limits."}
paths:
  /v1/znodes:
    description: The root, which always exists. The same with a slash at the end.
    get:
      operationId: getZnodeRoot
      tags: [znodes]
      summary: Data and stat
      description: |
        The bytes; with `Accept: application/json` or `format=json`, JSON. The tag is of the data alone: a 304 says that
        the data is the same, and its headers what the stat is now.
      parameters:
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/format"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: The data.
          headers:
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ETag"}
            Znode-Version: {$ref: "#/components/headers/ZnodeVersion"}
            Znode-Cversion: {$ref: "#/components/headers/ZnodeCversion"}
            Znode-Aversion: {$ref: "#/components/headers/ZnodeAversion"}
            Znode-Czxid: {$ref: "#/components/headers/ZnodeCzxid"}
            Znode-Mzxid: {$ref: "#/components/headers/ZnodeMzxid"}
            Znode-Pzxid: {$ref: "#/components/headers/ZnodePzxid"}
            Znode-Ctime: {$ref: "#/components/headers/ZnodeCtime"}
            Znode-Mtime: {$ref: "#/components/headers/ZnodeMtime"}
            Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeEphemeralOwner"}
            Znode-Data-Length: {$ref: "#/components/headers/ZnodeDataLength"}
            Znode-Num-Children: {$ref: "#/components/headers/ZnodeNumChildren"}
            Content-Security-Policy: {$ref: "#/components/headers/Sandbox"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/octet-stream:
              schema: {type: string, contentMediaType: application/octet-stream}
              example: hello
            application/json:
              schema: {$ref: "#/components/schemas/Znode"}
              example: {path: /app/config, data: hello, encoding: utf8, stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}, mode: persistent, ttl_ms: 0}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    head:
      operationId: headZnodeRoot
      tags: [znodes]
      summary: Stat without data, or whether the znode exists
      parameters:
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/format"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: It exists.
          headers:
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ETag"}
            Znode-Version: {$ref: "#/components/headers/ZnodeVersion"}
            Znode-Cversion: {$ref: "#/components/headers/ZnodeCversion"}
            Znode-Aversion: {$ref: "#/components/headers/ZnodeAversion"}
            Znode-Czxid: {$ref: "#/components/headers/ZnodeCzxid"}
            Znode-Mzxid: {$ref: "#/components/headers/ZnodeMzxid"}
            Znode-Pzxid: {$ref: "#/components/headers/ZnodePzxid"}
            Znode-Ctime: {$ref: "#/components/headers/ZnodeCtime"}
            Znode-Mtime: {$ref: "#/components/headers/ZnodeMtime"}
            Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeEphemeralOwner"}
            Znode-Data-Length: {$ref: "#/components/headers/ZnodeDataLength"}
            Znode-Num-Children: {$ref: "#/components/headers/ZnodeNumChildren"}
            Content-Security-Policy: {$ref: "#/components/headers/Sandbox"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      operationId: putZnodeRoot
      tags: [znodes]
      summary: Set the data, or create the znode
      description: |
        Without a precondition it creates or replaces. `If-Match` asks for one of the tags, or `*` for the znode to exist,
        `If-None-Match: *` for it not to exist; where that fails, 412 `bad_version`, `no_node` or `node_exists`. A missing
        parent is 404 `no_node`. `mode`, `ttl` and `parents` say how a znode is made that is not there; one that is there keeps its
        mode. With `If-Match` there is nothing to make, and they are refused.
      parameters:
        - {$ref: "#/components/parameters/acl"}
        - {$ref: "#/components/parameters/putMode"}
        - {$ref: "#/components/parameters/timeToLive"}
        - {$ref: "#/components/parameters/parents"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfMatch"}
        - {$ref: "#/components/parameters/IfNoneMatchStar"}
      requestBody:
        description: The data, as it is; its Content-Type is not looked at.
        content:
          "*/*":
            schema: {}
      responses:
        "200":
          description: The znode has the data.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ETag"}
            Znode-Version: {$ref: "#/components/headers/ZnodeVersion"}
            Znode-Cversion: {$ref: "#/components/headers/ZnodeCversion"}
            Znode-Aversion: {$ref: "#/components/headers/ZnodeAversion"}
            Znode-Czxid: {$ref: "#/components/headers/ZnodeCzxid"}
            Znode-Mzxid: {$ref: "#/components/headers/ZnodeMzxid"}
            Znode-Pzxid: {$ref: "#/components/headers/ZnodePzxid"}
            Znode-Ctime: {$ref: "#/components/headers/ZnodeCtime"}
            Znode-Mtime: {$ref: "#/components/headers/ZnodeMtime"}
            Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeEphemeralOwner"}
            Znode-Data-Length: {$ref: "#/components/headers/ZnodeDataLength"}
            Znode-Num-Children: {$ref: "#/components/headers/ZnodeNumChildren"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Written"}
              example: {path: /app/config, stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "412": {$ref: "#/components/responses/PreconditionFailed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "428": {$ref: "#/components/responses/PreconditionRequired"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
    post:
      operationId: postZnodeRoot
      tags: [znodes]
      summary: Create a znode
      description: |
        ZooKeeper's create. In a sequential mode the path is a prefix, may end with a slash, and the server names the znode:
        ten digits or more, never reused while the parent lives.
      parameters:
        - {$ref: "#/components/parameters/acl"}
        - {$ref: "#/components/parameters/postMode"}
        - {$ref: "#/components/parameters/timeToLive"}
        - {$ref: "#/components/parameters/parents"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        description: The data, as it is; its Content-Type is not looked at.
        content:
          "*/*":
            schema: {}
      responses:
        "201":
          description: The znode was created.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ETag"}
            Znode-Version: {$ref: "#/components/headers/ZnodeVersion"}
            Znode-Cversion: {$ref: "#/components/headers/ZnodeCversion"}
            Znode-Aversion: {$ref: "#/components/headers/ZnodeAversion"}
            Znode-Czxid: {$ref: "#/components/headers/ZnodeCzxid"}
            Znode-Mzxid: {$ref: "#/components/headers/ZnodeMzxid"}
            Znode-Pzxid: {$ref: "#/components/headers/ZnodePzxid"}
            Znode-Ctime: {$ref: "#/components/headers/ZnodeCtime"}
            Znode-Mtime: {$ref: "#/components/headers/ZnodeMtime"}
            Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeEphemeralOwner"}
            Znode-Data-Length: {$ref: "#/components/headers/ZnodeDataLength"}
            Znode-Num-Children: {$ref: "#/components/headers/ZnodeNumChildren"}
            Location: {$ref: "#/components/headers/Location"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Written"}
              example: {path: /app/config, stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
    delete:
      operationId: deleteZnodeRoot
      tags: [znodes]
      summary: The root cannot be deleted
      parameters:
        - {$ref: "#/components/parameters/deleteRecursive"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfMatch"}
      responses:
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "412": {$ref: "#/components/responses/PreconditionFailed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "428": {$ref: "#/components/responses/PreconditionRequired"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/znodes/{path}:
    description: |
      One znode. `path` is the path without its first slash; in it, `%2F` and `/` mean the same. It is never cleaned:
      empty names, `.` and `..` are refused.
    parameters:
      - {$ref: "#/components/parameters/path"}
    get:
      operationId: getZnode
      tags: [znodes]
      summary: Data and stat
      description: |
        The bytes; with `Accept: application/json` or `format=json`, JSON. The tag is of the data alone: a 304 says that
        the data is the same, and its headers what the stat is now.
      parameters:
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/format"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: The data.
          headers:
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ETag"}
            Znode-Version: {$ref: "#/components/headers/ZnodeVersion"}
            Znode-Cversion: {$ref: "#/components/headers/ZnodeCversion"}
            Znode-Aversion: {$ref: "#/components/headers/ZnodeAversion"}
            Znode-Czxid: {$ref: "#/components/headers/ZnodeCzxid"}
            Znode-Mzxid: {$ref: "#/components/headers/ZnodeMzxid"}
            Znode-Pzxid: {$ref: "#/components/headers/ZnodePzxid"}
            Znode-Ctime: {$ref: "#/components/headers/ZnodeCtime"}
            Znode-Mtime: {$ref: "#/components/headers/ZnodeMtime"}
            Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeEphemeralOwner"}
            Znode-Data-Length: {$ref: "#/components/headers/ZnodeDataLength"}
            Znode-Num-Children: {$ref: "#/components/headers/ZnodeNumChildren"}
            Content-Security-Policy: {$ref: "#/components/headers/Sandbox"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/octet-stream:
              schema: {type: string, contentMediaType: application/octet-stream}
              example: hello
            application/json:
              schema: {$ref: "#/components/schemas/Znode"}
              example: {path: /app/config, data: hello, encoding: utf8, stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}, mode: persistent, ttl_ms: 0}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    head:
      operationId: headZnode
      tags: [znodes]
      summary: Stat without data, or whether the znode exists
      parameters:
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/format"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: It exists.
          headers:
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ETag"}
            Znode-Version: {$ref: "#/components/headers/ZnodeVersion"}
            Znode-Cversion: {$ref: "#/components/headers/ZnodeCversion"}
            Znode-Aversion: {$ref: "#/components/headers/ZnodeAversion"}
            Znode-Czxid: {$ref: "#/components/headers/ZnodeCzxid"}
            Znode-Mzxid: {$ref: "#/components/headers/ZnodeMzxid"}
            Znode-Pzxid: {$ref: "#/components/headers/ZnodePzxid"}
            Znode-Ctime: {$ref: "#/components/headers/ZnodeCtime"}
            Znode-Mtime: {$ref: "#/components/headers/ZnodeMtime"}
            Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeEphemeralOwner"}
            Znode-Data-Length: {$ref: "#/components/headers/ZnodeDataLength"}
            Znode-Num-Children: {$ref: "#/components/headers/ZnodeNumChildren"}
            Content-Security-Policy: {$ref: "#/components/headers/Sandbox"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      operationId: putZnode
      tags: [znodes]
      summary: Set the data, or create the znode
      description: |
        Without a precondition it creates or replaces. `If-Match` asks for one of the tags, or `*` for the znode to exist,
        `If-None-Match: *` for it not to exist; where that fails, 412 `bad_version`, `no_node` or `node_exists`. A missing
        parent is 404 `no_node`. `mode`, `ttl` and `parents` say how a znode is made that is not there; one that is there keeps its
        mode. With `If-Match` there is nothing to make, and they are refused.
      parameters:
        - {$ref: "#/components/parameters/acl"}
        - {$ref: "#/components/parameters/putMode"}
        - {$ref: "#/components/parameters/timeToLive"}
        - {$ref: "#/components/parameters/parents"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfMatch"}
        - {$ref: "#/components/parameters/IfNoneMatchStar"}
      requestBody:
        description: The data, as it is; its Content-Type is not looked at.
        content:
          "*/*":
            schema: {}
      responses:
        "200":
          description: The znode has the data.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ETag"}
            Znode-Version: {$ref: "#/components/headers/ZnodeVersion"}
            Znode-Cversion: {$ref: "#/components/headers/ZnodeCversion"}
            Znode-Aversion: {$ref: "#/components/headers/ZnodeAversion"}
            Znode-Czxid: {$ref: "#/components/headers/ZnodeCzxid"}
            Znode-Mzxid: {$ref: "#/components/headers/ZnodeMzxid"}
            Znode-Pzxid: {$ref: "#/components/headers/ZnodePzxid"}
            Znode-Ctime: {$ref: "#/components/headers/ZnodeCtime"}
            Znode-Mtime: {$ref: "#/components/headers/ZnodeMtime"}
            Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeEphemeralOwner"}
            Znode-Data-Length: {$ref: "#/components/headers/ZnodeDataLength"}
            Znode-Num-Children: {$ref: "#/components/headers/ZnodeNumChildren"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Written"}
              example: {path: /app/config, stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}
        "201":
          description: The znode was created.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ETag"}
            Znode-Version: {$ref: "#/components/headers/ZnodeVersion"}
            Znode-Cversion: {$ref: "#/components/headers/ZnodeCversion"}
            Znode-Aversion: {$ref: "#/components/headers/ZnodeAversion"}
            Znode-Czxid: {$ref: "#/components/headers/ZnodeCzxid"}
            Znode-Mzxid: {$ref: "#/components/headers/ZnodeMzxid"}
            Znode-Pzxid: {$ref: "#/components/headers/ZnodePzxid"}
            Znode-Ctime: {$ref: "#/components/headers/ZnodeCtime"}
            Znode-Mtime: {$ref: "#/components/headers/ZnodeMtime"}
            Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeEphemeralOwner"}
            Znode-Data-Length: {$ref: "#/components/headers/ZnodeDataLength"}
            Znode-Num-Children: {$ref: "#/components/headers/ZnodeNumChildren"}
            Location: {$ref: "#/components/headers/Location"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Written"}
              example: {path: /app/config, stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "412": {$ref: "#/components/responses/PreconditionFailed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "428": {$ref: "#/components/responses/PreconditionRequired"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
    post:
      operationId: postZnode
      tags: [znodes]
      summary: Create a znode
      description: |
        ZooKeeper's create. In a sequential mode the path is a prefix, may end with a slash, and the server names the znode:
        ten digits or more, never reused while the parent lives.
      parameters:
        - {$ref: "#/components/parameters/acl"}
        - {$ref: "#/components/parameters/postMode"}
        - {$ref: "#/components/parameters/timeToLive"}
        - {$ref: "#/components/parameters/parents"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        description: The data, as it is; its Content-Type is not looked at.
        content:
          "*/*":
            schema: {}
      responses:
        "201":
          description: The znode was created.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ETag"}
            Znode-Version: {$ref: "#/components/headers/ZnodeVersion"}
            Znode-Cversion: {$ref: "#/components/headers/ZnodeCversion"}
            Znode-Aversion: {$ref: "#/components/headers/ZnodeAversion"}
            Znode-Czxid: {$ref: "#/components/headers/ZnodeCzxid"}
            Znode-Mzxid: {$ref: "#/components/headers/ZnodeMzxid"}
            Znode-Pzxid: {$ref: "#/components/headers/ZnodePzxid"}
            Znode-Ctime: {$ref: "#/components/headers/ZnodeCtime"}
            Znode-Mtime: {$ref: "#/components/headers/ZnodeMtime"}
            Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeEphemeralOwner"}
            Znode-Data-Length: {$ref: "#/components/headers/ZnodeDataLength"}
            Znode-Num-Children: {$ref: "#/components/headers/ZnodeNumChildren"}
            Location: {$ref: "#/components/headers/Location"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Written"}
              example: {path: /app/config, stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
    delete:
      operationId: deleteZnode
      tags: [znodes]
      summary: Delete a znode
      description: |
        One with children is 409 `not_empty`; with `recursive` all that is below goes too, in one transaction, of at most `tree_delete`
        znodes (see /v1/limits): more is 413 `too_large`, with the `size` as this server sees it. `If-Match` is about the znode itself.
      parameters:
        - {$ref: "#/components/parameters/deleteRecursive"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfMatch"}
      responses:
        "204":
          description: It is gone.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "412": {$ref: "#/components/responses/PreconditionFailed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "428": {$ref: "#/components/responses/PreconditionRequired"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/children:
    get:
      operationId: getChildrenRoot
      tags: [znodes]
      summary: The children of the root
      description: |
        Sorted by name, all of one state, however many. With `include` each child is an object; there is no tag then, since
        the tag is of the names alone.
      parameters:
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/offset"}
        - {$ref: "#/components/parameters/after"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/include"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: The children.
          headers:
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ChildrenETag"}
            Link: {$ref: "#/components/headers/Link"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/json:
              schema:
                oneOf:
                  - {$ref: "#/components/schemas/Children"}
                  - {$ref: "#/components/schemas/ChildrenWith"}
              examples:
                names: {value: {path: /app, children: [a, b], stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 2}, next: "", offset: 0}}
                included: {value: {path: /app, children: [{name: a, data: hello, encoding: utf8, mode: persistent, ttl_ms: 0}], stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 2}, next: a, offset: 0}}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/children/{path}:
    parameters:
      - {$ref: "#/components/parameters/path"}
    get:
      operationId: getChildren
      tags: [znodes]
      summary: The children of a znode
      description: |
        Sorted by name, all of one state, however many. With `include` each child is an object; there is no tag then, since
        the tag is of the names alone.
      parameters:
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/offset"}
        - {$ref: "#/components/parameters/after"}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/include"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: The children.
          headers:
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/ChildrenETag"}
            Link: {$ref: "#/components/headers/Link"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/json:
              schema:
                oneOf:
                  - {$ref: "#/components/schemas/Children"}
                  - {$ref: "#/components/schemas/ChildrenWith"}
              examples:
                names: {value: {path: /app, children: [a, b], stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 2}, next: "", offset: 0}}
                included: {value: {path: /app, children: [{name: a, data: hello, encoding: utf8, mode: persistent, ttl_ms: 0}], stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 2}, next: a, offset: 0}}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/tree:
    get:
      operationId: getTreeRoot
      tags: [znodes]
      summary: The whole tree
      description: |
        A line of JSON for each znode, all of one state: parents first, a znode's descendants right behind it, siblings by name. It is
        whole if it ends as HTTP has it end and has as many lines as the trailer `Holt-Znodes` says; a member that cannot go on
        breaks the connection. A client that takes less than `tree_rate` bytes a second is cut off after `answer_timeout_ms`. With `count=true` only how much there is.
      parameters:
        - {$ref: "#/components/parameters/depth"}
        - {$ref: "#/components/parameters/treeInclude"}
        - {$ref: "#/components/parameters/count"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: The znodes, or how many there are.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Holt-Znodes: {$ref: "#/components/headers/HoltZnodes"}
            Holt-Left-Out: {$ref: "#/components/headers/HoltLeftOut"}
            Holt-Masked: {$ref: "#/components/headers/HoltMasked"}
          content:
            application/x-ndjson:
              schema: {type: string, description: Lines of TreeLine.}
              example: |
                {"path":"/app","mode":"persistent","ttl_ms":0,"created":1,"stat":{"version":3,"cversion":1,"aversion":0,"czxid":17,"mzxid":42,"pzxid":40,"ctime":1795301423000,"mtime":1795301499000,"ephemeral_owner":"","data_length":5,"num_children":1},"data":"hello","encoding":"utf8"}
            application/json:
              schema: {$ref: "#/components/schemas/TreeCount"}
              example: {path: /app, descendants: 12, bytes: 3456}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      operationId: putTreeRoot
      tags: [znodes]
      summary: Load a tree at the root
      description: |
        The lines that GET gave with `include=data`, of any number. The first line's znode comes to the path of the request, all others
        below it as they were below the first. With `include=acl` they have their ACLs again; to make znodes below one, its ACL must let you. `stat` may be left out and is not restored: versions, times and zxids are new. `created`
        is, so that sequential names go on from where they were. Ephemerals and what has no parent are skipped.

        They are loaded in batches, each a transaction. What is as it should be is left alone, so a load that broke off is sent again
        as a whole; its problem says at which `line` it broke off and what was done before (`loaded`). The lines before a bad one are loaded. With an
        Idempotency-Key each batch is carried out once: sent again under it, the counts are those of the first time, and an outcome that is unknown to
        the member at first is found out. A body may take as long as it gets on: `tree_load_min_bytes` in each `body_timeout_ms`.
      parameters:
        - {$ref: "#/components/parameters/replace"}
        - {$ref: "#/components/parameters/parents"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        required: true
        content:
          application/x-ndjson:
            schema: {type: string, description: Lines of TreeLine.}
      responses:
        "200":
          description: All lines were dealt with.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TreeLoaded"}
              example: {zxid: 43, made: 11, changed: 0, same: 1, kept: 0, skipped: 1, skipped_paths: [/app/members/m-0000000003], lines: 13}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/tree/{path}:
    parameters:
      - {$ref: "#/components/parameters/path"}
    get:
      operationId: getTree
      tags: [znodes]
      summary: A znode and all below it
      description: |
        A line of JSON for each znode, all of one state: parents first, a znode's descendants right behind it, siblings by name. It is
        whole if it ends as HTTP has it end and has as many lines as the trailer `Holt-Znodes` says; a member that cannot go on
        breaks the connection. A client that takes less than `tree_rate` bytes a second is cut off after `answer_timeout_ms`. With `count=true` only how much there is.
      parameters:
        - {$ref: "#/components/parameters/depth"}
        - {$ref: "#/components/parameters/treeInclude"}
        - {$ref: "#/components/parameters/count"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: The znodes, or how many there are.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Holt-Znodes: {$ref: "#/components/headers/HoltZnodes"}
            Holt-Left-Out: {$ref: "#/components/headers/HoltLeftOut"}
            Holt-Masked: {$ref: "#/components/headers/HoltMasked"}
          content:
            application/x-ndjson:
              schema: {type: string, description: Lines of TreeLine.}
              example: |
                {"path":"/app","mode":"persistent","ttl_ms":0,"created":1,"stat":{"version":3,"cversion":1,"aversion":0,"czxid":17,"mzxid":42,"pzxid":40,"ctime":1795301423000,"mtime":1795301499000,"ephemeral_owner":"","data_length":5,"num_children":1},"data":"hello","encoding":"utf8"}
            application/json:
              schema: {$ref: "#/components/schemas/TreeCount"}
              example: {path: /app, descendants: 12, bytes: 3456}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      operationId: putTree
      tags: [znodes]
      summary: Load a tree at a znode
      description: |
        The lines that GET gave with `include=data`, of any number. The first line's znode comes to the path of the request, all others
        below it as they were below the first. With `include=acl` they have their ACLs again; to make znodes below one, its ACL must let you. `stat` may be left out and is not restored: versions, times and zxids are new. `created`
        is, so that sequential names go on from where they were. Ephemerals and what has no parent are skipped.

        They are loaded in batches, each a transaction. What is as it should be is left alone, so a load that broke off is sent again
        as a whole; its problem says at which `line` it broke off and what was done before (`loaded`). The lines before a bad one are loaded. With an
        Idempotency-Key each batch is carried out once: sent again under it, the counts are those of the first time, and an outcome that is unknown to
        the member at first is found out. A body may take as long as it gets on: `tree_load_min_bytes` in each `body_timeout_ms`.
      parameters:
        - {$ref: "#/components/parameters/replace"}
        - {$ref: "#/components/parameters/parents"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        required: true
        content:
          application/x-ndjson:
            schema: {type: string, description: Lines of TreeLine.}
      responses:
        "200":
          description: All lines were dealt with.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TreeLoaded"}
              example: {zxid: 43, made: 11, changed: 0, same: 1, kept: 0, skipped: 1, skipped_paths: [/app/members/m-0000000003], lines: 13}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/find:
    get:
      operationId: getFindRoot
      tags: [znodes]
      summary: Search the whole tree
      description: |
        The znodes whose name or data has a text, whatever the case of its ASCII letters, as they are found. A line of JSON for each, all of one
        state, and one more at the end, which says how many were looked at and where to go on if there may be more; what has no such line broke
        off. A text with a slash is looked for in whole paths. What the caller may not read is not looked at, nor what is below it.
      parameters:
        - {$ref: "#/components/parameters/findText"}
        - {$ref: "#/components/parameters/findIn"}
        - {$ref: "#/components/parameters/rows"}
        - {$ref: "#/components/parameters/afterPath"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: What was found.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/x-ndjson:
              schema: {type: string, description: Lines of Found; the last is FindEnd.}
              example: |
                {"path":"/app/db","in":"name"}
                {"path":"/app/web","in":"data","offset":10,"excerpt":"upstream: db.example:5432"}
                {"looked":312,"found":2,"next":""}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/find/{path}:
    parameters:
      - {$ref: "#/components/parameters/path"}
    get:
      operationId: getFind
      tags: [znodes]
      summary: Search a znode and what is below
      description: |
        The znodes whose name or data has a text, whatever the case of its ASCII letters, as they are found. A line of JSON for each, all of one
        state, and one more at the end, which says how many were looked at and where to go on if there may be more; what has no such line broke
        off. A text with a slash is looked for in whole paths. What the caller may not read is not looked at, nor what is below it.
      parameters:
        - {$ref: "#/components/parameters/findText"}
        - {$ref: "#/components/parameters/findIn"}
        - {$ref: "#/components/parameters/rows"}
        - {$ref: "#/components/parameters/afterPath"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: What was found.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/x-ndjson:
              schema: {type: string, description: Lines of Found; the last is FindEnd.}
              example: |
                {"path":"/app/db","in":"name"}
                {"path":"/app/web","in":"data","offset":10,"excerpt":"upstream: db.example:5432"}
                {"looked":312,"found":2,"next":""}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/acl:
    description: That of the root. The same with a slash at the end.
    get:
      operationId: getACLRoot
      tags: [znodes]
      summary: Who may do what
      description: |
        It takes the permission to read the znode, or to change the ACL; without the latter the hashes of `digest` are `x`. The tag is of the
        ACL alone.
      parameters:
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: The ACL.
          headers:
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/AnyETag"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ACL"}
              example: {path: /app, acl: [{scheme: world, id: anyone, perms: r}, {scheme: digest, id: "bob:x", perms: cdrwa}], stat: {version: 3, cversion: 1, aversion: 1, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      operationId: putACLRoot
      tags: [znodes]
      summary: Set who may do what
      description: |
        It takes the permission `a`. The ACL is of this znode alone: what is below has ACLs of its own. `auth` stands for who asks: for each identity that the
        request has shown, not for its address. `If-Match` takes tags of ACLs.
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfMatch"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewACL"}
            example: {acl: [{scheme: auth, id: "", perms: cdrwa}, {scheme: ip, id: 10.0.0.0/8, perms: r}]}
      responses:
        "200":
          description: The ACL.
          headers:
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/AnyETag"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ACL"}
              example: {path: /app, acl: [{scheme: world, id: anyone, perms: r}, {scheme: digest, id: "bob:x", perms: cdrwa}], stat: {version: 3, cversion: 1, aversion: 1, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "412": {$ref: "#/components/responses/PreconditionFailed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "428": {$ref: "#/components/responses/PreconditionRequired"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/acl/{path}:
    get:
      operationId: getACL
      tags: [znodes]
      summary: Who may do what
      description: |
        It takes the permission to read the znode, or to change the ACL; without the latter the hashes of `digest` are `x`. The tag is of the
        ACL alone.
      parameters:
        - {$ref: "#/components/parameters/path"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: The ACL.
          headers:
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/AnyETag"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ACL"}
              example: {path: /app, acl: [{scheme: world, id: anyone, perms: r}, {scheme: digest, id: "bob:x", perms: cdrwa}], stat: {version: 3, cversion: 1, aversion: 1, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      operationId: putACL
      tags: [znodes]
      summary: Set who may do what
      description: |
        It takes the permission `a`. The ACL is of this znode alone: what is below has ACLs of its own. `auth` stands for who asks: for each identity that the
        request has shown, not for its address. `If-Match` takes tags of ACLs.
      parameters:
        - {$ref: "#/components/parameters/path"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfMatch"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewACL"}
            example: {acl: [{scheme: auth, id: "", perms: cdrwa}, {scheme: ip, id: 10.0.0.0/8, perms: r}]}
      responses:
        "200":
          description: The ACL.
          headers:
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/AnyETag"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ACL"}
              example: {path: /app, acl: [{scheme: world, id: anyone, perms: r}, {scheme: digest, id: "bob:x", perms: cdrwa}], stat: {version: 3, cversion: 1, aversion: 1, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "412": {$ref: "#/components/responses/PreconditionFailed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "428": {$ref: "#/components/responses/PreconditionRequired"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/whoami:
    get:
      operationId: getWhoAmI
      tags: [znodes]
      summary: The identities of the request
      description: Each as ACLs name it. `super` may everything.
      responses:
        "200":
          description: At least `world`, which everybody is.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WhoAmI"}
              example: {identities: [{scheme: digest, id: "bob:aTyW8BEIWtUGQ+Z3kJzvjJVHYUnlJFfEjdFBPsRSAYI="}, {scheme: ip, id: 127.0.0.1}, {scheme: world, id: anyone}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/txn:
    post:
      operationId: postTxn
      tags: [znodes]
      summary: Several ops, all or nothing
      description: |
        All at one zxid, each op seeing those before it. Refused, the answer has the status of the op that was refused,
        `failed` says which, and `results` how each of them ended: `ok`, its own code, `rolled_back`. A field that is unknown,
        null or there twice is refused, and so is text that is no Unicode.

        What `get`, `children` and `exists` read is as the ops before them left it; together they give `txn_read_bytes` at most, under an
        Idempotency-Key `kept_read_bytes` (see /v1/limits), else 413 `too_large`. `check_session` asks for a session to be alive.
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Txn"}
            example: {ops: [{op: check, path: /app/config, version: 3}, {op: create, path: /app/new, data: aGk=, encoding: base64}]}
      responses:
        "200":
          description: All of them were carried out.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TxnDone"}
              example: {zxid: 43, results: [{op: check, path: /app/config, stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}, {op: create, path: /app/new, stat: {version: 0, cversion: 0, aversion: 0, czxid: 43, mzxid: 43, pzxid: 43, ctime: 1795301500000, mtime: 1795301500000, ephemeral_owner: "", data_length: 2, num_children: 0}}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "412": {$ref: "#/components/responses/PreconditionFailed"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "428": {$ref: "#/components/responses/PreconditionRequired"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/pipeline:
    post:
      operationId: postPipeline
      tags: [znodes]
      summary: Many ops, in order, both ways at once
      description: |
        A line is an op, or with `txn` a list of them: each line is a transaction of its own. They are carried out strictly in the order
        sent, and answered in it while the request goes on, many at a time (HTTP/1.1 and HTTP/2). A line that cannot be read, or
        is refused, answers for itself, and the rest goes on; empty lines are passed over. Behind a line that ends in the middle of a
        JSON value the pipeline ends, with `"reason":"cut"`: the lines behind it may be parts of that value. `id` comes back as it was
        written, `line` is the number of the line. Each line may have its `idempotency_key`: after a broken connection send again from
        the first line without an answer, under the same keys, and nothing happens twice or out of order.

        Where the pipeline ends before the request, the last line says so (`ended`): every line up to `answered` has its answer, and
        none behind it was carried out. Where nobody knows whether a batch of lines was carried out, each is answered
        `outcome_unknown` and the pipeline ends behind them. A client that takes no answers is sent no more, and what it sends is not
        read; one that takes none for `answer_timeout_ms`, or sends none for `pipeline_idle_ms`, is cut off (see /v1/limits).

        Some proxies drop a part of a request once its answer has begun. A request that gives its length, up to `pipeline_whole_bytes`, is
        therefore read whole before its first line is carried out. What is longer, or has no length, is safe as
        `application/vnd.holt.checked-lines`: the pipeline ends, with `"reason":"gap"`, at the first line that is not the one it says.
      parameters:
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        required: true
        content:
          application/x-ndjson:
            schema: {type: string, description: Lines of PipelineLine.}
            example: |
              {"id":1,"idempotency_key":"8f1c-1","op":"create","path":"/app/jobs/j-","mode":"persistent_sequential","data":"hello"}
              {"id":2,"txn":[{"op":"check","path":"/app","version":3},{"op":"delete","path":"/app/old"}]}
          application/jsonl:
            schema: {type: string, description: The same.}
          application/ndjson:
            schema: {type: string, description: The same.}
          application/vnd.holt.checked-lines:
            schema:
              type: string
              description: |
                Lines of `NUMBER SUM JSON`, with one space between: the number of the line, from 1, the CRC-32C of the JSON in eight
                hexadecimal digits, and a PipelineLine.
            example: |
              1 6d6cf206 {"op":"create","path":"/app"}
      responses:
        "200":
          description: The answers, as they come. Holt-Zxid is where the server was when they began.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/x-ndjson:
              schema: {type: string, description: "Lines of PipelineResult; the last may be a PipelineEnd."}
              example: |
                {"line":1,"id":1,"zxid":43,"code":"ok","result":{"op":"create","path":"/app/jobs/j-0000000000","stat":{"version":0,"cversion":0,"aversion":0,"czxid":43,"mzxid":43,"pzxid":43,"ctime":1795301500000,"mtime":1795301500000,"ephemeral_owner":"","data_length":5,"num_children":0}}}
                {"line":2,"id":2,"zxid":43,"code":"bad_version","status":412,"detail":"/app is at version 4, czxid 17","path":"/app","current_version":4,"failed":0,"results":[{"code":"bad_version"},{"code":"rolled_back"}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/locks/{path}:
    parameters:
      - {$ref: "#/components/parameters/path"}
    post:
      operationId: postLock
      tags: [locks]
      summary: Take a lock, or wait for it
      description: |
        Puts the session into the lock's queue, once however often it asks, and waits for its turn, for `wait` at most. The place in the queue
        stays until it is given back or the session ends, whatever becomes of the connection: ask again to go on waiting. Asked again with other data, the
        place has that. Who leads an election is who holds a lock.

        The queue is the ephemeral sequential children of the znode, which is made, a container, where it is missing. Those that others create, such as
        Curator and go-zookeeper, stand in it as well. A lesser number comes first.
      parameters:
        - {$ref: "#/components/parameters/lockWait"}
        - {$ref: "#/components/parameters/lockMode"}
        - {$ref: "#/components/parameters/lockLimit"}
        - {$ref: "#/components/parameters/holder"}
        - {$ref: "#/components/parameters/lockPrefix"}
        - {$ref: "#/components/parameters/acl"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        description: What everybody sees who looks at the lock; its Content-Type is not looked at.
        content:
          "*/*":
            schema: {}
      responses:
        "200":
          description: The session holds the lock.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LockHeld"}
              example: {path: /locks/printer/s17-lock-0000000042, held: true, fencing_token: 4711, expires_in_ms: 30000, position: 0}
        "202":
          description: The session waits. `position` is how many stand before it.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LockWaiting"}
              example: {path: /locks/printer/s17-lock-0000000042, held: false, position: 3}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
    get:
      operationId: getLock
      tags: [locks]
      summary: Who holds a lock, and who waits for it
      description: |
        All of one state. The tag is that of the znode's children, so a change of a holder's data does not change it. To learn each holder in order,
        watch the znode recursively.
      parameters:
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/Prefer"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
        - {$ref: "#/components/parameters/IfNoneMatch"}
      responses:
        "200":
          description: The queue.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
            ETag: {$ref: "#/components/headers/ChildrenETag"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Lock"}
              example: {path: /locks/printer, holders: [{path: /locks/printer/s17-lock-0000000042, owner: s17, mode: exclusive, fencing_token: 4711, since: 1795301423000, data: 10.0.0.1, encoding: utf8}], waiting: [], places: 1, stat: {version: 0, cversion: 83, aversion: 0, czxid: 17, mzxid: 17, pzxid: 4711, ctime: 1795301423000, mtime: 1795301423000, ephemeral_owner: "", data_length: 0, num_children: 1}}
        "304": {$ref: "#/components/responses/NotModified"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    delete:
      operationId: deleteLock
      tags: [locks]
      summary: Give a lock back, or stop waiting for it
      description: "404 `no_node` if the session neither holds the lock nor waits for it: then it has been given back, or lost."
      parameters:
        - {$ref: "#/components/parameters/holder"}
        - {$ref: "#/components/parameters/fencingToken"}
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "204":
          description: Done.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "412": {$ref: "#/components/responses/PreconditionFailed"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/sessions:
    post:
      operationId: postSession
      tags: [sessions]
      summary: Open a session
      description: |
        The `id` is all it takes to be the session: it is in this answer and nowhere else; asked for
        again under the same Idempotency-Key, it is told again, which makes that key as good as the id. The `owner` is what others see. The
        timeout is raised or lowered to what the server allows (see /v1/limits). The session lives until its timeout has gone by
        without a renewal: by a keepalive, or by any request with `Holt-Session` (local reads do not wait for the leader to
        have it, so do not rely on them). It takes its ephemeral znodes and its watches with it, in one transaction.
      parameters:
        - {$ref: "#/components/parameters/timeout"}
        - name: name
          in: query
          description: |
            What people see it as: up to 128 bytes of UTF-8 without control characters. It need not be unique. 503 `behind` until all
            members are of a version that knows names.
          schema: {type: string, maxLength: 128}
          example: billing-7
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "201":
          description: The session is open.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Location: {$ref: "#/components/headers/SessionLocation"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SessionOpened"}
              example: {id: 0123456789abcdef0123456789abcdef, owner: s17, timeout_ms: 10000}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
    get:
      operationId: getSessions
      tags: [sessions]
      summary: The sessions that are alive
      description: |
        Oldest first, or as `sort` says. `expires_in_ms` is what the leader says; null where it does not within a second. With `text` or
        another order it counts as a search (`finds` in /v1/limits). Znodes that the caller may not read are neither found nor counted.
      parameters:
        - {$ref: "#/components/parameters/rows"}
        - {$ref: "#/components/parameters/afterSession"}
        - name: text
          in: query
          description: Only sessions with this in their owner, name or address, or in the path of an ephemeral, whatever the case of ASCII letters.
          schema: {type: string, minLength: 1, maxLength: 256}
        - name: sort
          in: query
          description: "`opened`, `name`, `from`, `timeout` or `ephemerals` (how many); with `-` before it the greatest first."
          schema: {type: string, pattern: "^-?(opened|name|from|timeout|ephemerals)$"}
          example: name
        - name: include
          in: query
          description: With `holds` each row says which ephemeral znodes its session has.
          schema: {type: string, pattern: "^holds$"}
          example: holds
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: A page of them.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Link: {$ref: "#/components/headers/Link"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Sessions"}
              example: {sessions: [{owner: s17, timeout_ms: 10000, expires_in_ms: 8123, opened: 1795301423000}], next: s17}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/sessions/{id}:
    parameters:
      - {$ref: "#/components/parameters/sessionName"}
    get:
      operationId: getSession
      tags: [sessions]
      summary: What a session has
      description: |
        By id or by public name. It renews nothing. `expires_in_ms` is what the leader says; null where it does not within a
        second.
      parameters:
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: It is alive.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Session"}
              example: {owner: s17, timeout_ms: 10000, expires_in_ms: 8123, opened: 1795301423000, ephemerals: [/app/workers/w1], watches: [{path: /app, mode: children}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    delete:
      operationId: deleteSession
      tags: [sessions]
      summary: End a session
      description: |
        By id its holder closes it, by public name an operator kills it. Its ephemeral znodes and its watches go in the same
        transaction.
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "204":
          description: It is over.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "422": {$ref: "#/components/responses/IdempotencyMismatch"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/sessions/{id}/keepalive:
    parameters:
      - {$ref: "#/components/parameters/idInPath"}
    post:
      operationId: postSessionKeepalive
      tags: [sessions]
      summary: Renew a session
      description: |
        The answer means that the leader has the renewal, and a quorum that it still leads. An error other than 410 says nothing
        of the session: it may be tried again, on any server. Unlike others the answer may overtake events of the session: it
        shows nothing of the tree.
      parameters:
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: It is renewed.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Kept"}
              example: {timeout_ms: 10000, expires_in_ms: 10000, next_keepalive_ms: 3140}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/sessions/{id}/watches:
    get:
      operationId: getSessionWatches
      tags: [sessions]
      summary: The watches of a session
      description: |
        By id or by public name; sorted by path, then mode.
      parameters:
        - {$ref: "#/components/parameters/sessionName"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: They are these.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Watches"}
              example: {watches: [{path: /app, mode: children}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      operationId: postWatch
      tags: [sessions]
      summary: Set a watch
      description: |
        The answer has what is read in the very state in which the watch is set, so nothing can come between. Modes `data`,
        `exists` and `children` fire once; `persistent` and `persistent_recursive` stay until they are removed. `data` and
        `children` need a znode that exists. To set a watch again changes nothing. It fires on `GET /v1/sessions/{id}/events`.
      parameters:
        - {$ref: "#/components/parameters/idInPath"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Watch"}
            example: {path: /app, mode: children}
      responses:
        "201":
          description: It is set.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {oneOf: [{$ref: "#/components/schemas/DataWatchSet"}, {$ref: "#/components/schemas/ChildrenWatchSet"}, {$ref: "#/components/schemas/ExistsWatchSet"}]}
              examples:
                data: {value: {path: /app, mode: data, zxid: 42, data: hello, encoding: utf8, stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}}
                children: {value: {path: /app, mode: children, zxid: 42, children: [a], stat: {version: 3, cversion: 1, aversion: 0, czxid: 17, mzxid: 42, pzxid: 40, ctime: 1795301423000, mtime: 1795301499000, ephemeral_owner: "", data_length: 5, num_children: 1}}}
                exists: {value: {path: /none, mode: exists, zxid: 42, exists: false, stat: null}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
    delete:
      operationId: deleteWatch
      tags: [sessions]
      summary: Remove a watch
      description: |
        Without `mode`, all that the session has at the path.
      parameters:
        - {$ref: "#/components/parameters/idInPath"}
        - {$ref: "#/components/parameters/watchPath"}
        - {$ref: "#/components/parameters/modeOfWatch"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "204":
          description: It is gone.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/sessions/{id}/events:
    parameters:
      - {$ref: "#/components/parameters/idInPath"}
    get:
      operationId: getSessionEvents
      tags: [sessions]
      summary: The events of a session
      description: |
        What its watches fire, and its own end, as server-sent events, on any server. Without `since` or `Last-Event-ID` the
        stream begins where the session did: what was told while there was no stream has waited. The answer to a request of the
        session never overtakes the events before it, if the same server carries the stream. Its opening renews the session as
        well as it can; that it is open does not.
      parameters:
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/LastEventID"}
        - {$ref: "#/components/parameters/once"}
        - {$ref: "#/components/parameters/includeData"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: |
            The stream, UTF-8. It has no end of its own before an hour or so. Each block is a message; the data of one without
            `event` is a StreamMessage, of `open` and `bookmark` a StreamMark, of `state` a StreamState, of `reset` a StreamReset,
            of `session` a StreamSession. Lines that begin with a colon are for people. An `id` is what to
            come back with; a `state` has none, nor has a `reset` that states follow.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            X-Accel-Buffering: {$ref: "#/components/headers/Unbuffered"}
          content:
            text/event-stream:
              schema: {type: string}
              example: |
                retry: 2718

                event: open
                id: 41
                data: {"zxid":41,"leader":"n1"}

                id: 42
                data: {"zxid":42,"events":[{"type":"NodeDataChanged","path":"/app"}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/keepalive:
    post:
      operationId: postKeepalive
      tags: [sessions]
      summary: Renew many sessions
      description: |
        A JSON list of ids, or one a line; answered alike, one result for each id in the same order.
      parameters:
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, maxItems: 10000, items: {$ref: "#/components/schemas/SessionID"}}
            example: [0123456789abcdef0123456789abcdef]
          application/x-ndjson:
            schema: {type: string}
            example: |
              "0123456789abcdef0123456789abcdef"
      responses:
        "200":
          description: Each was renewed, or is over.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/KeepaliveResult"}}
              example: [{id: 0123456789abcdef0123456789abcdef, timeout_ms: 10000, expires_in_ms: 10000, next_keepalive_ms: 3140}, {id: fedcba9876543210fedcba9876543210, code: session_expired, reason: expired}]
            application/x-ndjson:
              schema: {type: string}
              example: |
                {"id":"0123456789abcdef0123456789abcdef","timeout_ms":10000,"expires_in_ms":10000,"next_keepalive_ms":3140}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/watches:
    get:
      operationId: getWatches
      tags: [sessions]
      summary: Who watches what
      description: |
        The watches of all sessions, by session, path and mode; with `path` those at that very path, by mode and session.
      parameters:
        - {$ref: "#/components/parameters/watchesPath"}
        - {$ref: "#/components/parameters/rows"}
        - {$ref: "#/components/parameters/afterWatch"}
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: A page of them.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Link: {$ref: "#/components/headers/Link"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AllWatches"}
              example: {watches: [{owner: s17, path: /app, mode: children}], next: "s17,children,/app"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/watch:
    get:
      operationId: getWatchRoot
      tags: [sessions]
      summary: Watch znodes
      description: |
        Server-sent events: one message a transaction, with all of its events for this subscriber; zxids that only grow, no gap and
        no repeat, across reconnects to any server. Trouble is told in the stream: `reset` says that something may be missing, and
        to read again. The root, or each `path` of the query.
      parameters:
        - {$ref: "#/components/parameters/watchPaths"}
        - {$ref: "#/components/parameters/recursive"}
        - {$ref: "#/components/parameters/events"}
        - {$ref: "#/components/parameters/includeData"}
        - {$ref: "#/components/parameters/initial"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/LastEventID"}
        - {$ref: "#/components/parameters/once"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: |
            The stream, UTF-8. It has no end of its own before an hour or so. Each block is a message; the data of one without
            `event` is a StreamMessage, of `open` and `bookmark` a StreamMark, of `state` a StreamState, of `reset` a StreamReset,
            of `session` a StreamSession. Lines that begin with a colon are for people. An `id` is what to
            come back with; a `state` has none, nor has a `reset` that states follow.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            X-Accel-Buffering: {$ref: "#/components/headers/Unbuffered"}
          content:
            text/event-stream:
              schema: {type: string}
              example: |
                retry: 2718

                event: open
                id: 41
                data: {"zxid":41,"leader":"n1"}

                id: 42
                data: {"zxid":42,"events":[{"type":"NodeDataChanged","path":"/app"}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/watch/{path}:
    parameters:
      - {$ref: "#/components/parameters/path"}
    get:
      operationId: getWatch
      tags: [sessions]
      summary: Watch znodes
      description: |
        Server-sent events: one message a transaction, with all of its events for this subscriber; zxids that only grow, no gap and
        no repeat, across reconnects to any server. Trouble is told in the stream: `reset` says that something may be missing, and
        to read again.
      parameters:
        - {$ref: "#/components/parameters/recursive"}
        - {$ref: "#/components/parameters/events"}
        - {$ref: "#/components/parameters/includeData"}
        - {$ref: "#/components/parameters/initial"}
        - {$ref: "#/components/parameters/since"}
        - {$ref: "#/components/parameters/LastEventID"}
        - {$ref: "#/components/parameters/once"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: |
            The stream, UTF-8. It has no end of its own before an hour or so. Each block is a message; the data of one without
            `event` is a StreamMessage, of `open` and `bookmark` a StreamMark, of `state` a StreamState, of `reset` a StreamReset,
            of `session` a StreamSession. Lines that begin with a colon are for people. An `id` is what to
            come back with; a `state` has none, nor has a `reset` that states follow.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            X-Accel-Buffering: {$ref: "#/components/headers/Unbuffered"}
          content:
            text/event-stream:
              schema: {type: string}
              example: |
                retry: 2718

                event: open
                id: 41
                data: {"zxid":41,"leader":"n1"}

                id: 42
                data: {"zxid":42,"events":[{"type":"NodeDataChanged","path":"/app"}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/sync:
    post:
      operationId: postSync
      tags: [znodes]
      summary: Wait until this server has applied all that is committed
      parameters:
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: It has.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Sync"}
              example: {zxid: 42}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/snapshot:
    get:
      operationId: getSnapshot
      tags: [operating]
      summary: The whole state, a consistent backup
      description: |
        It ends with a checksum; what breaks off is not a snapshot.
      parameters:
        - {$ref: "#/components/parameters/consistency"}
        - {$ref: "#/components/parameters/HoltZxid"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: The state.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Content-Disposition: {$ref: "#/components/headers/ContentDisposition"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/octet-stream:
              schema: {type: string, contentMediaType: application/octet-stream}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      operationId: putSnapshot
      tags: [operating]
      summary: Restore a backup on the whole cluster
      description: |
        The body is what `GET` gave, here or on another cluster. It is read to its end and checked before anything is done. Then it
        goes through the log, and takes the place of the whole tree at one zxid, which is greater than every one before it: on all
        members or, if it is interrupted, on none. Ephemerals of the backup are left out; all sessions end, as if they had been
        killed; outcomes of idempotency keys are forgotten; streams are told `reset` with the reason `restored`. Where the cluster
        has gone on from what the backup holds, znodes that are not as they were just before have the restore's zxid as czxid, so
        that no ETag of theirs fits what is there now.

        What was written since the backup was taken is gone. Unless `replace` is true, a tree that has any znode besides the root
        is refused (409 `not_empty`).
      parameters:
        - name: replace
          in: query
          description: Whether the backup may take the place of znodes.
          schema: {type: boolean}
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        required: true
        content:
          "*/*":
            schema: {type: string, contentMediaType: application/octet-stream}
      responses:
        "200":
          description: It is restored.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            Content-Length: {$ref: "#/components/headers/ContentLength"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Restored"}
              example: {zxid: 48213, from: 47988, znodes: 1204}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/Full"}
  /v1/cluster:
    get:
      operationId: getCluster
      tags: [operating]
      summary: The members
      description: |
        From what this server knows; it needs no leader. With `verbose` it asks the others how they are, which takes up to a
        second if one of them cannot be reached. What they tell is not all of one moment.
      parameters:
        - {$ref: "#/components/parameters/verbose"}
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: The cluster.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema:
                oneOf:
                  - {$ref: "#/components/schemas/Cluster"}
                  - {$ref: "#/components/schemas/ClusterReport"}
              examples:
                members: {value: {name: n1, cluster_id: 5f0c62ea81b7449d93d1c0a7e2b84f61, leader: n1, term: 3, zxid: 42, members: [{id: n1, raft_addr: "127.0.0.1:7071", url: "http://127.0.0.1:7070", voter: true, observer: false, leader: true}]}}
                verbose: {value: {name: n1, cluster_id: 5f0c62ea81b7449d93d1c0a7e2b84f61, leader: n1, term: 3, zxid: 42, members: [{id: n1, raft_addr: "127.0.0.1:7071", url: "http://127.0.0.1:7070", voter: true, observer: false, leader: true, reachable: true, ready: true, zxid: 42, lag: 0, applied_index: 57, snapshot_zxid: 40, snapshot_time: 1795301423000, znodes: 12, data_bytes: 345, disk_free_bytes: 21474836480, disk_full: false, sessions: 2, streams: 3, version: "1", uptime_ms: 86400000}]}}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/cluster/members:
    post:
      operationId: postMember
      tags: [operating]
      summary: Make a server a member, or change what is known of one
      description: |
        A new member has no vote until it has caught up; then it is given one, unless `voter` is false. Such an observer serves
        reads and streams and passes on writes, and counts in no majority. For a member that is there already its address, its URL
        or its kind is changed. Answered once the change is committed. To ask for the same again changes nothing.
      parameters:
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewMember"}
            example: {id: n2, raft_addr: "n2:7071", url: "http://n2:7070"}
      responses:
        "200":
          description: It was a member before. The cluster as this server knows it.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Cluster"}
              example: {name: n1, cluster_id: 5f0c62ea81b7449d93d1c0a7e2b84f61, leader: n1, term: 3, zxid: 42, members: [{id: n1, raft_addr: "n1:7071", url: "http://n1:7070", voter: true, observer: false, leader: true}, {id: n2, raft_addr: "n2:7071", url: "http://n2:7070", voter: false, observer: false, leader: false}]}
        "201":
          description: It is a member now. The cluster as this server knows it.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Cluster"}
              example: {name: n1, cluster_id: 5f0c62ea81b7449d93d1c0a7e2b84f61, leader: n1, term: 3, zxid: 42, members: [{id: n1, raft_addr: "n1:7071", url: "http://n1:7070", voter: true, observer: false, leader: true}, {id: n2, raft_addr: "n2:7071", url: "http://n2:7070", voter: false, observer: false, leader: false}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NoMember"}
        "409": {$ref: "#/components/responses/ReconfigConflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/ChangeUnknown"}
  /v1/cluster/members/{id}:
    parameters:
      - {$ref: "#/components/parameters/memberID"}
    delete:
      operationId: deleteMember
      tags: [operating]
      summary: Take a member out
      description: |
        Running or dead. One that leads hands over first. Refused where the voters that are left could not go on.
      parameters:
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "204":
          description: It is no longer a member.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NoMember"}
        "409": {$ref: "#/components/responses/ReconfigConflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/ChangeUnknown"}
  /v1/cluster/leader:
    post:
      operationId: postLeader
      tags: [operating]
      summary: Hand over the leadership
      parameters:
        - {$ref: "#/components/parameters/HoltSession"}
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewLeader"}
            example: {id: n2}
      responses:
        "200":
          description: Another member leads, or the one that was named does already.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Cluster"}
              example: {name: n1, cluster_id: 5f0c62ea81b7449d93d1c0a7e2b84f61, leader: n1, term: 3, zxid: 42, members: [{id: n1, raft_addr: "n1:7071", url: "http://n1:7070", voter: true, observer: false, leader: true}, {id: n2, raft_addr: "n2:7071", url: "http://n2:7070", voter: false, observer: false, leader: false}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NoMember"}
        "409": {$ref: "#/components/responses/ReconfigConflict"}
        "410": {$ref: "#/components/responses/Gone"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/ChangeUnknown"}
  /v1/limits:
    get:
      operationId: getLimits
      tags: [operating]
      summary: Every limit, by name
      parameters:
        - {$ref: "#/components/parameters/HoltSession"}
      responses:
        "200":
          description: The limits of this server.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Limits"}
              example: {path_bytes: 4096, path_depth: 128, data_bytes: 1048576, txn_ops: 1024, txn_bytes: 4194304, txn_body_bytes: 16777216, precondition_tags: 16, header_bytes: 32768, requests: 4096, concurrent_streams: 250, drain_bytes: 4194304, waiting_writes: 16384, waiting_write_bytes: 134217728, disk_reserve_bytes: 268435456, header_timeout_ms: 5000, idle_timeout_ms: 120000, body_timeout_ms: 30000, answer_timeout_ms: 60000, write_wait_ms: 10000, zxid_wait_ms: 5000, linearizable_wait_ms: 5000, sessions: 250000, session_ephemerals: 10000, session_name_bytes: 128, session_watches: 10000, watches: 1000000, keepalives: 10000, page_rows: 10000, streams: 20000, stream_paths: 1024, all_stream_paths: 1048576, initial_streams: 64, stream_bytes: 67108864, history_records: 100000, history_bytes: 16777216, session_timeout_min_ms: 2000, session_timeout_max_ms: 3600000, session_timeout_default_ms: 30000, ended_session_ms: 3600000, poll_wait_ms: 300000, stream_bookmark_ms: 15000, stream_life_ms: 3600000, stream_write_timeout_ms: 10000, idempotency_key_bytes: 128, outcomes: 500000, outcome_bytes: 134217728, outcome_ms: 600000, tree_delete: 10000, missing_parents: 10000, txn_read_bytes: 4194304, kept_read_bytes: 65536, ttl_ms: 1099511627775, container_grace_ms: 300000, container_linger_ms: 10000, tree_reads: 16, tree_rate: 16384, tree_line_bytes: 8388608, tree_load_ops: 256, tree_load_bytes: 524288, tree_load_min_bytes: 1024, tree_load_wait_ms: 30000, finds: 8, find_text_bytes: 256, find_ms: 30000, batch_txns: 256, batch_ops: 1024, restore_bytes: 8589934592, restore_wait_ms: 600000, members: 63, voters: 9, failed_logins: 10, failed_login_ms: 1000, failed_user_logins: 100, failed_user_login_ms: 100, password_checks: 256}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "410": {$ref: "#/components/responses/Gone"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /livez:
    get:
      operationId: getLivez
      tags: [operating]
      summary: Whether this process is worth keeping
      description: |
        It needs no quorum.
      parameters:
        - {$ref: "#/components/parameters/verbose"}
      responses:
        "200":
          description: It is.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Health"}
              example: {ok: true, checks: []}
        "400": {$ref: "#/components/responses/BadRequest"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "500": {$ref: "#/components/responses/Internal"}
  /readyz:
    get:
      operationId: getReadyz
      tags: [operating]
      summary: Whether requests should be sent here
      parameters:
        - {$ref: "#/components/parameters/verbose"}
      responses:
        "200":
          description: They should.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Health"}
              example: {ok: true, checks: [{name: leader, ok: true, detail: n1 leads}]}
        "400": {$ref: "#/components/responses/BadRequest"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "500": {$ref: "#/components/responses/Internal"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /metrics:
    get:
      operationId: getMetrics
      tags: [operating]
      summary: Metrics for Prometheus
      responses:
        "200":
          description: The metrics.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
          content:
            text/plain:
              schema: {type: string}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
  /openapi.yaml:
    get:
      operationId: getOpenAPI
      tags: [operating]
      summary: This document
      responses:
        "200":
          description: This document.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
          content:
            application/yaml:
              schema: {type: object}
        "400": {$ref: "#/components/responses/BadRequest"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "429": {$ref: "#/components/responses/Throttled"}
        "500": {$ref: "#/components/responses/Internal"}
  /ui:
    get:
      operationId: getUIRoot
      tags: [operating]
      summary: The web page
      description: |
        `/ui/` is the page; `/ui` leads there, since its files are named relative to it. The query is not looked at. These requests
        are not counted among those in work.
      responses:
        "200":
          description: The page.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/AskAgain"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/FileETag"}
            Content-Security-Policy: {$ref: "#/components/headers/PagePolicy"}
            Cross-Origin-Opener-Policy: {$ref: "#/components/headers/SameOrigin"}
            Cross-Origin-Resource-Policy: {$ref: "#/components/headers/SameOrigin"}
            Referrer-Policy: {$ref: "#/components/headers/NoReferrer"}
          content:
            text/html: {schema: {type: string}}
        "304":
          description: The page is still as the tag says.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/AskAgain"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/FileETag"}
            Content-Security-Policy: {$ref: "#/components/headers/PagePolicy"}
            Cross-Origin-Opener-Policy: {$ref: "#/components/headers/SameOrigin"}
            Cross-Origin-Resource-Policy: {$ref: "#/components/headers/SameOrigin"}
            Referrer-Policy: {$ref: "#/components/headers/NoReferrer"}
        "308": {$ref: "#/components/responses/ToUI"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
  /ui/{path}:
    get:
      operationId: getUI
      tags: [operating]
      summary: A file of the web page
      description: |
        The style sheet and the scripts the page is made of, and `config.json`, what it is told of its server.
      parameters:
        - name: path
          in: path
          required: true
          description: The name of the file.
          schema: {type: string, minLength: 1}
          example: config.json
      responses:
        "200":
          description: The file.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/AskAgain"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/FileETag"}
            Content-Security-Policy: {$ref: "#/components/headers/PagePolicy"}
            Cross-Origin-Opener-Policy: {$ref: "#/components/headers/SameOrigin"}
            Cross-Origin-Resource-Policy: {$ref: "#/components/headers/SameOrigin"}
            Referrer-Policy: {$ref: "#/components/headers/NoReferrer"}
          content:
            text/html: {schema: {type: string}}
            text/css: {schema: {type: string}}
            text/javascript: {schema: {type: string}}
            image/svg+xml: {schema: {type: string}}
            image/png: {schema: {type: string, contentMediaType: image/png}}
            text/plain: {schema: {type: string}}
            application/json:
              schema: {$ref: "#/components/schemas/PageConfig"}
              example: {member: n1, version: "1", banner: production, banner_colour: red, read_only: false}
        "304":
          description: The file is still as the tag says.
          headers:
            Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
            Cache-Control: {$ref: "#/components/headers/AskAgain"}
            X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
            ETag: {$ref: "#/components/headers/FileETag"}
            Content-Security-Policy: {$ref: "#/components/headers/PagePolicy"}
            Cross-Origin-Opener-Policy: {$ref: "#/components/headers/SameOrigin"}
            Cross-Origin-Resource-Policy: {$ref: "#/components/headers/SameOrigin"}
            Referrer-Policy: {$ref: "#/components/headers/NoReferrer"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/NoRoute"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "500": {$ref: "#/components/responses/Internal"}
        "501": {$ref: "#/components/responses/NotImplemented"}
  /:
    get:
      operationId: getRoot
      tags: [operating]
      summary: The way to the web page, for browsers
      description: |
        Who accepts `text/html` is sent to `/ui/`; to all others nothing is here.
      responses:
        "303": {$ref: "#/components/responses/ToUI"}
        "400": {$ref: "#/components/responses/BadRequest"}
        "404": {$ref: "#/components/responses/NoRoute"}
        "421": {$ref: "#/components/responses/WrongHost"}
        "500": {$ref: "#/components/responses/Internal"}
components:
  securitySchemes:
    login: {type: http, scheme: basic, description: "A user and a password, as `digest` in ACLs."}
  parameters:
    memberID:
      name: id
      in: path
      required: true
      description: The name of a member.
      schema: {type: string, minLength: 1, maxLength: 255}
    path:
      name: path
      in: path
      required: true
      description: The path of a znode without its first slash.
      schema: {type: string, minLength: 1}
      example: app/config
    consistency:
      name: consistency
      in: query
      description: "`local` reads this server's own state and waits for nobody; `linearizable` holds every write acknowledged before."
      schema: {type: string, enum: [local, linearizable]}
    format:
      name: format
      in: query
      description: The representation; it goes before Accept.
      schema: {type: string, enum: [raw, json]}
    postMode:
      name: mode
      in: query
      description: What kind of znode to create; an ephemeral one needs Holt-Session, one with a TTL needs `ttl`.
      schema: {$ref: "#/components/schemas/CreateMode"}
    putMode:
      name: mode
      in: query
      description: What kind of znode to create if there is none, none of the sequential ones; an ephemeral one needs Holt-Session, one with a TTL needs `ttl`.
      schema: {type: string, enum: [persistent, ephemeral, container, persistent_with_ttl]}
    timeToLive:
      name: ttl
      in: query
      description: "Of a mode with a TTL: how long after its data was last set the znode goes, as long as it has no children. In whole ms."
      schema: {type: string, pattern: "^[0-9.hmsuµn]+$"}
      example: 10m
    parents:
      name: parents
      in: query
      description: Make the parents that are missing, persistent, in the same transaction.
      allowEmptyValue: true
      schema: {type: string, enum: ["", "true", "false"]}
    deleteRecursive:
      name: recursive
      in: query
      description: Delete all that is below, too.
      allowEmptyValue: true
      schema: {type: string, enum: ["", "true", "false"]}
    acl:
      name: acl
      in: query
      description: |
        Who may do what with the znode, if it is made, and with the parents that are made: `scheme:id:perms` as ZooKeeper's command line has it, separated by
        commas or in a parameter each. Without it everybody may everything.
      schema: {type: array, items: {type: string, minLength: 1}}
      example: ["auth::cdrwa", "world:anyone:r"]
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: |
        Carries the request out once, however often it comes: 1 to 128 visible ASCII characters, quotes around them or not. How it ended, done or
        refused, is kept for 10 min (or until its session ends, if that is later) and told again by any server, with `Idempotent-Replayed: true`;
        sent again while the first is in flight it waits for that. Another request under the key is 422. A 503 or 504 is not kept: the same
        request under the same key finds out. On what writes nothing, or does no harm when it is done again, the header is refused.
      schema: {type: string, minLength: 1, maxLength: 130}
      example: 5a0dd5c3-9fd6-4d4e-a5f0-21e3a2b1c001
    limit:
      name: limit
      in: query
      description: How many children at most; all without it.
      schema: {type: integer, minimum: 1}
    offset:
      name: offset
      in: query
      description: How many children to leave out from the front; not with `after` or `prefix`. The next page is by `after`.
      schema: {type: integer, minimum: 0}
    after:
      name: after
      in: query
      description: Only names greater than this.
      schema: {type: string, maxLength: 4096, pattern: "^[^/]*$"}
    prefix:
      name: prefix
      in: query
      description: Only names that begin so.
      schema: {type: string, maxLength: 4096, pattern: "^[^/]*$"}
    include:
      name: include
      in: query
      description: What to tell of each child besides its name.
      style: form
      explode: false
      schema: {type: array, uniqueItems: true, items: {type: string, enum: [stat, data, acl]}}
    wait:
      name: wait
      in: query
      description: |
        Hold the answer for so long, at most 5m: with If-None-Match until the tag is another (200) or the znode is gone (404),
        else 304; without until the znode exists, else 404. Nothing is missed. It goes before Prefer.
      schema: {type: string, pattern: "^[0-9.hmsuµn]+$"}
      example: 30s
    depth:
      name: depth
      in: query
      description: How many levels below the znode; all without it, 0 the znode alone.
      schema: {type: integer, minimum: 0, maximum: 128}
    treeInclude:
      name: include
      in: query
      description: What to tell of each znode besides its stat.
      style: form
      explode: false
      schema: {type: array, uniqueItems: true, items: {type: string, enum: [data, acl]}}
    count:
      name: count
      in: query
      description: Only how many znodes are below, and the bytes of data of all and of the znode itself.
      schema: {type: boolean}
    findText:
      name: text
      in: query
      required: true
      description: What to look for.
      schema: {type: string, minLength: 1, maxLength: 256}
    findIn:
      name: in
      in: query
      description: Where; in both without it. A znode whose name has it is told once.
      schema: {type: string, enum: [name, data, "name,data"]}
    afterPath:
      name: after
      in: query
      description: What `next` was at the end before.
      schema: {type: string, maxLength: 4096, pattern: "^(/|$)"}
    replace:
      name: replace
      in: query
      description: Give znodes that are there with other data or another ACL those of their lines; else they are kept. A znode of another mode is kept in any case.
      schema: {type: boolean}
    lockWait:
      name: wait
      in: query
      description: How long to wait for the lock, at most 5m; without, the answer comes at once. It goes before Prefer.
      schema: {type: string, pattern: "^[0-9.hmsuµn]+$"}
      example: 60s
    lockMode:
      name: mode
      in: query
      description: Whether the session holds the lock alone, or with others who share it.
      schema: {type: string, enum: [exclusive, shared], default: exclusive}
    lockLimit:
      name: limit
      in: query
      description: How many may share the lock, the same for all of them (409). It means `mode=shared`, and any number without.
      schema: {type: integer, minimum: 1, maximum: 1000000}
    holder:
      name: holder
      in: query
      description: Tells several holders of one session apart. Without `@` and `/`.
      schema: {type: string, minLength: 1, maxLength: 64}
      example: web-1
    fencingToken:
      name: fencing_token
      in: query
      description: Releases the session's queue entry only if it has this fencing token. If the entry has a different token, the response is 412.
      schema: {type: integer, format: int64, minimum: 1}
      example: 4711
    lockPrefix:
      name: prefix
      in: query
      description: "What stands before the number in the name of the place. Clients that overlook other names see it then: kazoo takes `__lock__`."
      schema: {type: string, minLength: 1, maxLength: 64, default: "-lock-"}
    Prefer:
      name: Prefer
      in: header
      description: "`wait=<seconds>` is the same as the parameter wait, at most 300. Other preferences are not heeded."
      schema: {type: string}
      example: wait=30
    rows:
      name: limit
      in: query
      description: How many at most, 1000 without it.
      schema: {type: integer, minimum: 1, maximum: 10000}
    afterSession:
      name: after
      in: query
      description: What `next` was on the page before. Without `sort` it is a public name, and those opened after that one are listed.
      schema: {type: string, pattern: "^s[1-9][0-9]*([.][^\\n]+)?$"}
      example: s17
    afterWatch:
      name: after
      in: query
      description: What `next` was on the page before.
      schema: {type: string, pattern: "^s[0-9]+,[a-z_]+,/"}
    timeout:
      name: timeout
      in: query
      description: Raised or lowered to what the server allows; 30s without it.
      schema: {type: string, pattern: "^[0-9.hmsuµn]+$"}
      example: 10s
    idInPath:
      name: id
      in: path
      required: true
      description: The id of the session, which is as good as a password. Its public name will not do.
      schema: {$ref: "#/components/schemas/SessionID"}
    sessionName:
      name: id
      in: path
      required: true
      description: The id of the session, or its public name.
      schema:
        anyOf:
          - {$ref: "#/components/schemas/SessionID"}
          - {$ref: "#/components/schemas/Owner"}
    watchPath:
      name: path
      in: query
      required: true
      description: The path of a znode.
      schema: {type: string, pattern: "^/"}
    watchesPath:
      name: path
      in: query
      description: Only watches at that path.
      schema: {type: string, pattern: "^/"}
    watchPaths:
      name: path
      in: query
      description: A path to watch; there may be up to 1024 of them.
      style: form
      explode: true
      schema: {type: array, maxItems: 1024, items: {type: string, pattern: "^/"}}
    modeOfWatch:
      name: mode
      in: query
      schema: {$ref: "#/components/schemas/WatchMode"}
    recursive:
      name: recursive
      in: query
      description: All that is below, too. There is no NodeChildrenChanged then.
      allowEmptyValue: true
      schema: {type: string, enum: ["", "true", "false"]}
    events:
      name: events
      in: query
      description: "`data` is NodeCreated, NodeDeleted and NodeDataChanged, `children` is NodeChildrenChanged and the NodeDeleted of the path itself; both without it."
      style: form
      explode: false
      schema: {type: array, uniqueItems: true, items: {type: string, enum: [data, children]}}
    includeData:
      name: include
      in: query
      description: The data with the event, as it is when it is sent.
      schema: {type: string, enum: [data]}
    initial:
      name: initial
      in: query
      description: "Send the present state first; of a stream that resumes, only where there is a `reset`."
      allowEmptyValue: true
      schema: {type: string, enum: ["", "true", "false"]}
    once:
      name: once
      in: query
      description: "End after the first message that tells of a change, or after a `reset`: what was waited for may be what is missing."
      allowEmptyValue: true
      schema: {type: string, enum: ["", "true", "false"]}
    since:
      name: since
      in: query
      description: Begin after this zxid. Where the history does not reach back so far there is a `reset`.
      schema: {type: integer, minimum: 0}
    LastEventID:
      name: Last-Event-ID
      in: header
      description: The same as `since`, which it overrides; what is no zxid leads to a `reset`.
      schema: {type: string}
    HoltSession:
      name: Holt-Session
      in: header
      description: The id of the session the request belongs to. It renews the session, and is 410 when that is over.
      schema: {$ref: "#/components/schemas/SessionID"}
    verbose:
      name: verbose
      in: query
      description: Whether to list the checks when all is well too; without a value it means true.
      allowEmptyValue: true
      schema: {type: string, enum: ["", "true", "false"]}
    HoltZxid:
      name: Holt-Zxid
      in: header
      description: "\"I have seen this\": the answer is from a state at least as new, else 503 `behind`. A write waits before it is proposed."
      schema: {type: integer, minimum: 0}
    IfMatch:
      name: If-Match
      in: header
      description: "A list of tags, or `*`. `\"<version>\"` alone compares the version only; quotes may be left out; a weak tag never matches."
      schema: {type: string}
      example: '"3.17"'
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: A list of tags, or `*`; 304 if one is the tag now, by weak comparison.
      schema: {type: string}
      example: '"3.17"'
    IfNoneMatchStar:
      name: If-None-Match
      in: header
      description: "`*`: create only."
      schema: {type: string, pattern: '^\s*\*\s*$'}
  headers:
    HoltZxid:
      description: The transaction the request made, or the state it was answered from or refused in.
      required: true
      schema: {type: integer, minimum: 0}
    CacheControl:
      description: Nothing may be stored or changed on the way.
      required: true
      schema: {type: string, const: "no-store, no-transform"}
    NoSniff:
      required: true
      schema: {type: string, const: nosniff}
    AskAgain:
      description: It may be kept, but used only after asking whether it is still good.
      required: true
      schema: {type: string, const: no-cache}
    FileETag:
      description: Of the content.
      required: true
      schema: {type: string, pattern: '^"[0-9a-f]{16}"$'}
    PagePolicy:
      description: Only the page's own scripts and styles, and never HTML made of a string.
      required: true
      schema: {type: string, minLength: 1}
    SameOrigin:
      required: true
      schema: {type: string, const: same-origin}
    NoReferrer:
      required: true
      schema: {type: string, const: no-referrer}
    UILocation:
      required: true
      schema: {type: string, const: ui/, description: "Relative, so that a proxy may have it below a path of its own."}
    Sandbox:
      description: Of raw data; no browser runs it.
      schema: {type: string, const: sandbox}
    ContentLength:
      schema: {type: integer, minimum: 0}
    ContentDisposition:
      required: true
      schema: {type: string, pattern: '^attachment; filename="holt-[0-9]+\.snapshot"$'}
    ETag:
      description: "`\"<version>.<czxid>\"`: strong, and never repeated, not even by a znode deleted and made again."
      required: true
      schema: {type: string, pattern: '^"[0-9]+\.[0-9]+"$'}
    AnyETag:
      required: true
      schema: {type: string, pattern: '^"[ac]?[0-9]+\.[0-9]+"$'}
    ZnodeOptional:
      description: Of data, not of children.
      schema: {type: string}
    ChildrenETag:
      description: "`\"c<cversion>.<czxid>\"`; not with `include`."
      schema: {type: string, pattern: '^"c[0-9]+\.[0-9]+"$'}
    Link:
      description: The next page, where there is one.
      schema: {type: string, pattern: '^</v1/(children|sessions|watches)[^>]*>; rel="next"$'}
    Location:
      description: The znode that was created.
      required: true
      schema: {type: string, pattern: "^/v1/znodes/[A-Za-z0-9/._~%-]+$"}
    SessionLocation:
      description: The session by its public name.
      required: true
      schema: {type: string, pattern: "^/v1/sessions/s[0-9]+$"}
    PreferenceApplied:
      description: How long the answer was held at most, where Prefer asked for it.
      schema: {type: string, pattern: "^wait=[0-9]+$"}
    HoltLeftOut:
      description: |
        A trailer, where the tree has ACLs: how many znodes are not among the lines, nor what is below them, since the caller may not read them.
      schema: {type: integer, minimum: 0}
    HoltMasked:
      description: |
        A trailer, where the tree has ACLs: of how many lines the ACL lacks the hashes of `digest`, since the caller may not change it. Such lines cannot be loaded.
      schema: {type: integer, minimum: 0}
    HoltZnodes:
      description: A trailer, behind the last line of a tree, how many lines there are. Not with `count`.
      schema: {type: integer, minimum: 1}
    IdempotentReplayed:
      description: The request was carried out before, under the same Idempotency-Key; this was its outcome.
      schema: {type: string, const: "true"}
    Unbuffered:
      description: Asks a proxy to pass on what comes at once.
      required: true
      schema: {type: string, const: "no"}
    RetryAfter:
      description: Seconds; not the same for all who are turned away together.
      required: true
      schema: {type: integer, minimum: 1, maximum: 3}
    Allow:
      description: The methods there are.
      required: true
      schema: {type: string}
    ZnodeVersion:
      required: true
      schema: {type: integer, minimum: 0}
    ZnodeCversion:
      required: true
      schema: {type: integer, minimum: 0}
    ZnodeAversion:
      required: true
      schema: {type: integer, minimum: 0}
    ZnodeCzxid:
      required: true
      schema: {type: integer, minimum: 0}
    ZnodeMzxid:
      required: true
      schema: {type: integer, minimum: 0}
    ZnodePzxid:
      required: true
      schema: {type: integer, minimum: 0}
    ZnodeCtime:
      required: true
      schema: {type: integer, minimum: 0}
    ZnodeMtime:
      required: true
      schema: {type: integer, minimum: 0}
    ZnodeEphemeralOwner:
      description: "Empty where there is none, which is why it is not required here: generated clients refuse that."
      schema: {type: string}
    ZnodeDataLength:
      required: true
      schema: {type: integer, minimum: 0}
    ZnodeNumChildren:
      required: true
      schema: {type: integer, minimum: 0}
  responses:
    NotModified:
      description: It is as the request has it. Of data, the stat is in the headers.
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
        ETag: {$ref: "#/components/headers/AnyETag"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        Znode-Version: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Cversion: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Aversion: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Czxid: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Mzxid: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Pzxid: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Ctime: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Mtime: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Ephemeral-Owner: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Data-Length: {$ref: "#/components/headers/ZnodeOptional"}
        Znode-Num-Children: {$ref: "#/components/headers/ZnodeOptional"}
    BadRequest:
      description: "The request is malformed."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:bad_arguments", title: The request is malformed, status: 400, detail: "limit is a number from 1, not \"x\"", code: bad_arguments, path: "", zxid: 42, retryable: false}
    Unauthorized:
      description: "The credentials are wrong, or none that this server takes."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
        WWW-Authenticate: {schema: {type: string}, description: "`Basic`; `Page` to a request with `X-Requested-With`, as scripts in browsers send it."}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:auth_failed", title: The credentials are wrong, status: 401, detail: "that is not the password of \"super\"", code: auth_failed, path: "", zxid: 42, retryable: false}
    Forbidden:
      description: "The ACL does not permit it to whoever asks, or a web page of another origin asked."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:cross_origin", title: Web pages of other origins may not do that, status: 403, detail: "a page of another origin may not change anything here", code: cross_origin, path: "", zxid: 42, retryable: false}
    NotFound:
      description: "The znode, the parent of the one to create, or the watch does not exist."
      headers:
        Preference-Applied: {$ref: "#/components/headers/PreferenceApplied"}
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:no_node", title: There is no such znode, status: 404, detail: "there is no znode at /app", code: no_node, path: "/app", zxid: 42, retryable: false}
    Conflict:
      description: "The znode exists, has children, or is ephemeral and cannot have any."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:not_empty", title: The znode has children, status: 409, detail: "/app has children", code: not_empty, path: "/app", zxid: 42, retryable: false}
    NoMember:
      description: "`no_member`: there is no member of that name."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:no_member", title: There is no such member, status: 404, detail: "there is no member \"n4\"", code: no_member, path: "", zxid: 42, retryable: false}
    ReconfigConflict:
      description: "`reconfig_in_progress`: another change is being made; ask again. `reconfig_unsafe`: too few voters could be reached, before or after the change, for the cluster to go on; nothing was changed."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
        Retry-After: {description: "Of `reconfig_in_progress`: seconds.", schema: {type: integer, minimum: 1, maximum: 3}}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:reconfig_unsafe", title: The cluster might not go on working after that change, status: 409, detail: "2 of the 3 voters left must answer: n3 does not", code: reconfig_unsafe, path: "", zxid: 42, retryable: false}
    ChangeUnknown:
      description: "Whether the change was or will be made is not known: `GET /v1/cluster` tells."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:outcome_unknown", title: The outcome is unknown, status: 504, detail: "the change may or may not have been made, or be made yet: GET /v1/cluster tells; to ask for the same again does no harm", code: outcome_unknown, path: "", zxid: 42, retryable: false}
    Gone:
      description: |
        The session is over for good: `reason` says why, for an hour at least. Nothing was done, unless there is `done`: then the write, sent
        again under its key, was done before, and went with the session.
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:session_expired", title: The session is over, status: 410, detail: "the session was closed", code: session_expired, path: "", zxid: 42, retryable: false, reason: closed}
    PreconditionFailed:
      description: "A precondition failed."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:bad_version", title: The znode has another version, status: 412, detail: "/app is at version 4, czxid 17", code: bad_version, path: "/app", zxid: 42, retryable: false, current_version: 4}
    TooLarge:
      description: "The body, or the transaction, is too large. The connection stays usable if the rest of the body is small enough to be read and thrown away. A client that waits for 100 Continue is spared sending it: it is answered at once and its connection closed."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:too_large", title: The request is too large, status: 413, detail: "the body has more than 1048576 bytes", code: too_large, path: "", zxid: 42, retryable: false, limit: 1048576, size: 2000000}
    WrongHost:
      description: "The Host is not one of this server."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:wrong_host", title: The request is for another server, status: 421, detail: "this server is not known as \"evil.example\"; see HOLT_ALLOWED_HOSTS", code: wrong_host, path: "", zxid: 42, retryable: false}
    IdempotencyMismatch:
      description: "The Idempotency-Key belongs to another request; nothing was done."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:idempotency_mismatch", title: The idempotency key belongs to another request, status: 422, detail: "the key was used for another request: what that ended with is not the answer to this one", code: idempotency_mismatch, path: /app/config, zxid: 42, retryable: false}
    PreconditionRequired:
      description: "This server asks for a precondition."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:precondition_required", title: A precondition is required, status: 428, detail: "PUT needs If-Match, or If-None-Match: * to create", code: precondition_required, path: "/app", zxid: 42, retryable: false}
    Throttled:
      description: "More requests are in work, or streams open, than the server takes; or too many logins failed from this address or of this user."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:throttled", title: The server has enough to do, status: 429, detail: "4096 requests are in work already", code: throttled, path: "", zxid: 42, retryable: true}
    Internal:
      description: "The server made a mistake; its log says which. Of /livez, a check that fails."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:internal", title: The server made a mistake, status: 500, detail: "", code: internal, path: "", zxid: 42, retryable: false}
    ToUI:
      description: The page is at `/ui/`.
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        Location: {$ref: "#/components/headers/UILocation"}
    NoRoute:
      description: There is no such file.
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:no_route", title: There is no such resource, status: 404, detail: "the web page has no file \"x.js\"; it is at /ui/", code: no_route, path: "", zxid: 42, retryable: false}
    NotImplemented:
      description: "The contract has it, this version does not."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:not_implemented", title: That is not implemented yet, status: 501, detail: "parameter acl is not implemented yet", code: not_implemented, path: "", zxid: 42, retryable: false}
    Unavailable:
      description: "Not done, and worth another try."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:no_leader", title: There is no leader, status: 503, detail: "there is no leader at the moment", code: no_leader, path: "", zxid: 42, retryable: true}
    OutcomeUnknown:
      description: "The write was proposed, and whether it was or will be carried out is not known."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:outcome_unknown", title: The outcome is unknown, status: 504, detail: "the outcome is unknown: sent again under the same idempotency key it is done once, and what became of it is told; without a key, read before you repeat it", code: outcome_unknown, path: "", zxid: 42, retryable: false}
    Full:
      description: "`disk_full`: the disk is nearly full, and only what does not grow the state is taken. `quota_exceeded`: there are as many sessions, watches, or ephemeral znodes of the session as there can be."
      headers:
        Holt-Zxid: {$ref: "#/components/headers/HoltZxid"}
        Idempotent-Replayed: {$ref: "#/components/headers/IdempotentReplayed"}
        Cache-Control: {$ref: "#/components/headers/CacheControl"}
        X-Content-Type-Options: {$ref: "#/components/headers/NoSniff"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example: {type: "urn:holt:problem:disk_full", title: The disk is nearly full, status: 507, detail: "the disk is nearly full", code: disk_full, path: "", zxid: 42, retryable: false}
  schemas:
    Zxid:
      description: A transaction's place in the total order.
      type: integer
      minimum: 0
    Stat:
      description: What is known about a znode besides its data. Times are ms since the Unix epoch.
      type: object
      additionalProperties: false
      required: [version, cversion, aversion, czxid, mzxid, pzxid, ctime, mtime, ephemeral_owner, data_length, num_children]
      properties:
        version: {type: integer, minimum: 0, description: Changes of the data.}
        cversion: {type: integer, minimum: 0, description: Children created and deleted.}
        aversion: {type: integer, minimum: 0, description: Changes of the ACL.}
        czxid: {$ref: "#/components/schemas/Zxid"}
        mzxid: {$ref: "#/components/schemas/Zxid"}
        pzxid: {$ref: "#/components/schemas/Zxid"}
        ctime: {type: integer, minimum: 0}
        mtime: {type: integer, minimum: 0}
        ephemeral_owner: {type: string, description: Public name of the session; empty if there is none.}
        data_length: {type: integer, minimum: 0}
        num_children: {type: integer, minimum: 0}
    Encoding:
      description: "`utf8` where the bytes are valid UTF-8, else `base64`."
      type: string
      enum: [utf8, base64]
    Znode:
      type: object
      additionalProperties: false
      required: [path, data, encoding, stat, mode, ttl_ms]
      properties:
        path: {type: string}
        data: {type: string}
        encoding: {$ref: "#/components/schemas/Encoding"}
        stat: {$ref: "#/components/schemas/Stat"}
        mode: {$ref: "#/components/schemas/Mode"}
        ttl_ms: {$ref: "#/components/schemas/TTL"}
    Mode:
      description: What kind of znode it is. That its name was sequential is not remembered.
      type: string
      enum: [persistent, ephemeral, container, persistent_with_ttl]
    CreateMode:
      type: string
      enum: [persistent, ephemeral, persistent_sequential, ephemeral_sequential, container, persistent_with_ttl, persistent_sequential_with_ttl]
    TTL:
      description: In ms; 0 where there is none.
      type: integer
      minimum: 0
    TreeCount:
      type: object
      additionalProperties: false
      required: [path, descendants, bytes]
      properties:
        path: {type: string}
        descendants: {type: integer, minimum: 0, description: The znodes below.}
        bytes: {type: integer, minimum: 0, description: "Data of all, and of the znode itself."}
    TreeLine:
      description: |
        A znode of a tree. `data` and `encoding` are there with `include=data`, and always in what is to be loaded; `stat` may be left out there. `acl` is
        there with `include=acl`. Where a line that is loaded has none, a znode that is made is open to all, and one that is there keeps its own.
      type: object
      additionalProperties: false
      required: [path, mode]
      properties:
        path: {type: string}
        mode: {type: string, enum: [persistent, ephemeral, container, persistent_with_ttl]}
        ttl_ms: {type: integer, minimum: 0, description: 0 where there is none.}
        created: {type: integer, minimum: 0, description: "How many children were ever created, which is what sequential names are made from."}
        stat: {$ref: "#/components/schemas/Stat"}
        data: {type: string}
        encoding: {$ref: "#/components/schemas/Encoding"}
        acl: {type: array, minItems: 1, items: {$ref: "#/components/schemas/ACLEntry"}}
    Found:
      description: A znode that has the text. `offset` and `excerpt` are there where it is in the data.
      type: object
      additionalProperties: false
      required: [path, in]
      properties:
        path: {type: string}
        in: {type: string, enum: [name, data]}
        offset: {type: integer, minimum: 0, description: The byte at which it begins.}
        excerpt: {type: string, description: "What stands around it, as text."}
    FindEnd:
      type: object
      additionalProperties: false
      required: [looked, found, next]
      properties:
        looked: {type: integer, minimum: 0, description: How many znodes were looked at.}
        found: {type: integer, minimum: 0}
        next: {type: string, description: "Where to go on with `after`, if there may be more; else empty."}
    TreeLoaded:
      description: What became of the znodes of the first so many lines.
      type: object
      additionalProperties: false
      required: [zxid, made, changed, same, kept, skipped, skipped_paths, lines]
      properties:
        zxid: {type: integer, minimum: 0, description: Of the last transaction; 0 if there was none.}
        made: {type: integer, minimum: 0}
        changed: {type: integer, minimum: 0, description: Other data or another ACL was replaced.}
        same: {type: integer, minimum: 0, description: Were there already.}
        kept: {type: integer, minimum: 0, description: "Are different there, and were left so."}
        skipped: {type: integer, minimum: 0, description: "Ephemerals, and what could have no parent."}
        skipped_paths: {type: array, maxItems: 100, items: {type: string}, description: The first of them.}
        lines: {type: integer, minimum: 0}
    Written:
      type: object
      additionalProperties: false
      required: [path, stat]
      properties:
        path: {type: string}
        stat: {$ref: "#/components/schemas/Stat"}
    Children:
      type: object
      additionalProperties: false
      required: [path, children, stat, next, offset]
      properties:
        path: {type: string}
        children: {type: array, items: {type: string, minLength: 1}}
        stat: {$ref: "#/components/schemas/Stat"}
        next: {type: string, description: "What to pass as `after` for the next page; empty on the last."}
        offset: {type: integer, minimum: 0, description: How many children of the znode sort before the first that was asked for.}
        left_out: {type: integer, minimum: 1, description: "With `include`: how many up to the next page are left out, since whoever asks may not read them."}
    ChildrenWith:
      type: object
      additionalProperties: false
      required: [path, children, stat, next, offset]
      properties:
        path: {type: string}
        children: {type: array, minItems: 1, items: {$ref: "#/components/schemas/Child"}}
        stat: {$ref: "#/components/schemas/Stat"}
        next: {type: string}
        offset: {type: integer, minimum: 0}
        left_out: {type: integer, minimum: 1, description: "With `include`: how many up to the next page are left out, since whoever asks may not read them."}
    Child:
      type: object
      additionalProperties: false
      required: [name, mode, ttl_ms]
      properties:
        name: {type: string, minLength: 1}
        stat: {$ref: "#/components/schemas/Stat"}
        data: {type: string}
        encoding: {$ref: "#/components/schemas/Encoding"}
        mode: {$ref: "#/components/schemas/Mode"}
        ttl_ms: {$ref: "#/components/schemas/TTL"}
        acl: {type: array, minItems: 1, items: {$ref: "#/components/schemas/ACLEntry"}}
    Txn:
      type: object
      additionalProperties: false
      required: [ops]
      properties:
        ops: {type: array, minItems: 1, maxItems: 1024, items: {$ref: "#/components/schemas/Op"}}
    Op:
      description: |
        `create` takes data, encoding, mode, parents, acl and, of a mode with a TTL, ttl_ms; `set_acl` needs acl, and takes version, which is the
        aversion, and czxid; `set` needs data and takes encoding, version
        and czxid; `delete` version, czxid and recursive; `check` version and czxid, or absent; `get`, `children` and `exists` the path
        alone; `check_session` no path but owner, or nothing for the session of the request. Version -1, or none, is any; `czxid`
        without `version` compares the czxid alone.
      type: object
      additionalProperties: false
      required: [op]
      properties:
        op: {type: string, enum: [create, set, delete, check, check_session, get, children, exists, set_acl]}
        path: {type: string}
        data: {type: string}
        encoding: {$ref: "#/components/schemas/Encoding"}
        mode: {$ref: "#/components/schemas/CreateMode"}
        ttl_ms: {type: integer, minimum: 1}
        parents: {type: boolean}
        version: {type: integer, minimum: -1}
        czxid: {$ref: "#/components/schemas/Zxid"}
        absent: {type: boolean}
        recursive: {type: boolean}
        owner: {type: string, pattern: "^(s[1-9][0-9]*)?$"}
        acl: {type: array, items: {$ref: "#/components/schemas/ACLEntry"}}
    ACLEntry:
      type: object
      additionalProperties: false
      required: [scheme, id, perms]
      properties:
        scheme: {type: string, enum: [world, auth, digest, ip, x509], description: "`auth` only where an ACL is set."}
        id: {type: string, description: "`anyone`; user:base64(sha256(user:password)), or sha1 as ZooKeeper has it; an address or a range; the subject of a certificate."}
        perms: {type: string, pattern: "^[cdrwa]*$", description: "Create and delete children, read, write, administer the ACL."}
    ACL:
      type: object
      additionalProperties: false
      required: [path, acl, stat]
      properties:
        path: {type: string}
        acl: {type: array, minItems: 1, items: {$ref: "#/components/schemas/ACLEntry"}}
        stat: {$ref: "#/components/schemas/Stat"}
        may: {type: string, pattern: "^c?d?r?w?a?$", description: What it permits whoever asks.}
    NewACL:
      type: object
      additionalProperties: false
      required: [acl]
      properties:
        acl: {type: array, minItems: 1, items: {$ref: "#/components/schemas/ACLEntry"}}
    WhoAmI:
      type: object
      additionalProperties: false
      required: [identities]
      properties:
        identities:
          type: array
          minItems: 1
          items:
            type: object
            additionalProperties: false
            required: [scheme, id]
            properties:
              scheme: {type: string, enum: [super, digest, ip, x509, world]}
              id: {type: string}
    TxnDone:
      type: object
      additionalProperties: false
      required: [zxid, results]
      properties:
        zxid: {$ref: "#/components/schemas/Zxid"}
        results: {type: array, items: {$ref: "#/components/schemas/TxnResult"}}
    TxnResult:
      description: The result of one op; which fields it has depends on the op alone.
      oneOf:
        - type: object
          additionalProperties: false
          required: [op, path, stat]
          properties:
            op: {type: string, enum: [create, set, check, set_acl]}
            path: {type: string, description: "Of a sequential create, the one it got."}
            stat: {$ref: "#/components/schemas/StatOrNull"}
        - type: object
          additionalProperties: false
          required: [op, path, stat, deleted]
          properties:
            op: {type: string, const: delete}
            path: {type: string}
            stat: {type: "null"}
            deleted: {type: integer, minimum: 1, description: How many znodes went.}
        - type: object
          additionalProperties: false
          required: [op, path, data, encoding, stat, mode, ttl_ms]
          properties:
            op: {type: string, const: get}
            path: {type: string}
            data: {type: string}
            encoding: {$ref: "#/components/schemas/Encoding"}
            stat: {$ref: "#/components/schemas/Stat"}
            mode: {$ref: "#/components/schemas/Mode"}
            ttl_ms: {$ref: "#/components/schemas/TTL"}
        - type: object
          additionalProperties: false
          required: [op, path, children, stat]
          properties:
            op: {type: string, const: children}
            path: {type: string}
            children: {type: array, items: {type: string, minLength: 1}}
            stat: {$ref: "#/components/schemas/Stat"}
        - type: object
          additionalProperties: false
          required: [op, path, exists, stat]
          properties:
            op: {type: string, const: exists}
            path: {type: string}
            exists: {type: boolean}
            stat: {$ref: "#/components/schemas/StatOrNull"}
        - type: object
          additionalProperties: false
          required: [op, owner]
          properties:
            op: {type: string, const: check_session}
            owner: {type: string, description: "As the request has it: empty for its own session."}
    PipelineLine:
      description: |
        An op, with its fields as in Op, or `txn`, a list of them.
      type: object
      properties:
        id: {description: "Any string, number or truth value, up to `pipeline_id_bytes` as it is written.", oneOf: [{type: string}, {type: number}, {type: boolean}]}
        idempotency_key: {type: string, minLength: 1, maxLength: 128}
        txn: {type: array, minItems: 1, maxItems: 1024, items: {$ref: "#/components/schemas/Op"}}
    PipelineResult:
      description: |
        The answer to a line. `code` is `ok`, with `result` of an op or `results` of a transaction, or why it was refused, with the
        fields of a Problem that belong to it.
      type: object
      additionalProperties: false
      required: [line, zxid, code]
      properties:
        line: {type: integer, minimum: 1, description: "The line's number; empty ones count."}
        id: {description: "The line's, as it was written; absent where it had none that could be read."}
        zxid: {$ref: "#/components/schemas/Zxid"}
        code: {type: string, description: "`ok` or a Code."}
        replayed: {type: boolean, const: true, description: "There where the line was carried out before, under the same key, and this is what it came to."}
        result: {$ref: "#/components/schemas/TxnResult"}
        results:
          type: array
          items:
            anyOf:
              - {$ref: "#/components/schemas/TxnResult"}
              - type: object
                additionalProperties: false
                required: [code]
                properties:
                  code: {type: string}
        status: {type: integer, description: What the same request alone would have been answered.}
        detail: {type: string, description: For people.}
        path: {type: string}
        retryable: {type: boolean}
        current_version: {type: integer, minimum: 0}
        reason: {type: string, enum: [expired, closed, killed, unknown]}
        done: {type: boolean, enum: [true]}
        limit: {type: integer, minimum: 0}
        size: {type: integer, minimum: 0}
        failed: {type: integer, minimum: 0, description: "Of a transaction, the op that was refused."}
    PipelineEnd:
      description: The last line, where the pipeline ended before its request.
      type: object
      additionalProperties: false
      required: [ended, answered, code, status, detail]
      properties:
        ended: {type: boolean, const: true}
        answered: {type: integer, minimum: 0, description: "Every line up to this one has its answer, and none behind it was, or will be, carried out."}
        code: {$ref: "#/components/schemas/Code"}
        status: {type: integer}
        detail: {type: string, description: For people.}
        reason: {type: string, enum: [gap, cut], description: "There where a line did not arrive as it was sent, or ended in the middle of a JSON value."}
    StatOrNull:
      description: Null where there is no znode.
      oneOf:
        - {$ref: "#/components/schemas/Stat"}
        - {type: "null"}
    SessionID:
      description: 128 random bits. Whoever has it is the session.
      type: string
      pattern: "^[0-9a-f]{32}$"
      example: 0123456789abcdef0123456789abcdef
    Owner:
      description: The public name of a session.
      type: string
      pattern: "^s[1-9][0-9]*$"
      example: s17
    SessionLabel:
      description: The name that the client gave its session; not there if it gave none.
      type: string
    SessionFrom:
      description: The IP address that the session was opened from; not there if a member was of a version then that does not keep it.
      type: string
    WatchMode:
      type: string
      enum: [data, exists, children, persistent, persistent_recursive]
    ExpiresIn:
      description: What the session has without renewal, in ms; null while no leader can say.
      oneOf:
        - {type: integer, minimum: 0}
        - {type: "null"}
    SessionOpened:
      type: object
      additionalProperties: false
      required: [id, owner, timeout_ms]
      properties:
        id: {$ref: "#/components/schemas/SessionID"}
        owner: {$ref: "#/components/schemas/Owner"}
        timeout_ms: {type: integer, minimum: 100}
    Kept:
      type: object
      additionalProperties: false
      required: [timeout_ms, expires_in_ms, next_keepalive_ms]
      properties:
        timeout_ms: {type: integer, minimum: 100}
        expires_in_ms: {type: integer, minimum: 0}
        next_keepalive_ms: {type: integer, minimum: 0, description: "When to come again: after a third of the timeout or a little less, by chance."}
    KeepaliveResult:
      oneOf:
        - type: object
          additionalProperties: false
          required: [id, timeout_ms, expires_in_ms, next_keepalive_ms]
          properties:
            id: {$ref: "#/components/schemas/SessionID"}
            timeout_ms: {type: integer, minimum: 100}
            expires_in_ms: {type: integer, minimum: 0}
            next_keepalive_ms: {type: integer, minimum: 0}
        - type: object
          additionalProperties: false
          required: [id, code, reason]
          properties:
            id: {$ref: "#/components/schemas/SessionID"}
            code: {type: string, enum: [session_expired]}
            reason: {type: string, enum: [expired, closed, killed, unknown]}
    Session:
      type: object
      additionalProperties: false
      required: [owner, timeout_ms, expires_in_ms, opened, ephemerals, watches]
      properties:
        owner: {$ref: "#/components/schemas/Owner"}
        timeout_ms: {type: integer, minimum: 100}
        expires_in_ms: {$ref: "#/components/schemas/ExpiresIn"}
        opened: {type: integer, minimum: 0, description: In ms since the Unix epoch.}
        name: {$ref: "#/components/schemas/SessionLabel"}
        from: {$ref: "#/components/schemas/SessionFrom"}
        ephemerals: {type: array, items: {type: string}, description: "The paths of its ephemeral znodes, sorted."}
        watches: {type: array, items: {$ref: "#/components/schemas/Watch"}}
    Sessions:
      type: object
      additionalProperties: false
      required: [sessions, next]
      properties:
        sessions:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [owner, timeout_ms, expires_in_ms, opened]
            properties:
              owner: {$ref: "#/components/schemas/Owner"}
              timeout_ms: {type: integer, minimum: 100}
              expires_in_ms: {$ref: "#/components/schemas/ExpiresIn"}
              opened: {type: integer, minimum: 0}
              name: {$ref: "#/components/schemas/SessionLabel"}
              from: {$ref: "#/components/schemas/SessionFrom"}
              holds:
                type: object
                additionalProperties: false
                required: [ephemerals, first]
                properties:
                  ephemerals: {type: integer, minimum: 0, description: How many it has.}
                  first: {type: array, maxItems: 3, items: {type: string}, description: The paths of the first of them.}
        next: {type: string, description: "What to pass as `after` for the next page; empty on the last."}
    LockHeld:
      type: object
      additionalProperties: false
      required: [path, held, fencing_token, expires_in_ms, position]
      properties:
        path: {type: string, description: "The znode that stands for the session in the queue."}
        held: {type: boolean, const: true}
        fencing_token: {type: integer, minimum: 1, description: "Greater than that of every holder before, if the lock is not shared. A resource that refuses lesser ones than it has seen is safe from holders that were stopped and come back."}
        expires_in_ms: {type: integer, minimum: 0, description: "How long the session, and with it the lock, lives if it is not renewed."}
        position: {type: integer, minimum: 0, description: "How many hold it together and came before."}
    LockWaiting:
      type: object
      additionalProperties: false
      required: [path, held, position]
      properties:
        path: {type: string, description: "The znode that stands for the session in the queue."}
        held: {type: boolean, const: false}
        position: {type: integer, minimum: 0, description: "How many stand before it, holders too."}
    Lock:
      type: object
      additionalProperties: false
      required: [path, holders, waiting, places, stat]
      properties:
        path: {type: string}
        holders: {type: array, items: {$ref: "#/components/schemas/LockPlace"}}
        waiting: {type: array, items: {$ref: "#/components/schemas/LockPlace"}, description: "In their order: the first is next."}
        places: {type: integer, minimum: 0, description: "How many there are, also where `limit` left some out."}
        stat: {$ref: "#/components/schemas/Stat"}
    LockPlace:
      type: object
      additionalProperties: false
      required: [path, owner, mode, fencing_token, since]
      properties:
        path: {type: string}
        owner: {type: string, description: "The public name of the session; empty for a znode that is not ephemeral."}
        holder: {type: string}
        name: {$ref: "#/components/schemas/SessionLabel"}
        from: {$ref: "#/components/schemas/SessionFrom"}
        mode: {type: string, enum: [exclusive, shared]}
        limit: {type: integer, minimum: 1}
        fencing_token: {$ref: "#/components/schemas/Zxid"}
        since: {type: integer, description: "When it took its place, in ms since 1970."}
        data: {type: string, description: "Not there, nor encoding, where the ACL of the place does not permit to read it."}
        encoding: {$ref: "#/components/schemas/Encoding"}
    Watch:
      type: object
      additionalProperties: false
      required: [path, mode]
      properties:
        path: {type: string}
        mode: {$ref: "#/components/schemas/WatchMode"}
    Watches:
      type: object
      additionalProperties: false
      required: [watches]
      properties:
        watches: {type: array, items: {$ref: "#/components/schemas/Watch"}}
    AllWatches:
      type: object
      additionalProperties: false
      required: [watches, next]
      properties:
        watches:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [owner, path, mode]
            properties:
              owner: {$ref: "#/components/schemas/Owner"}
              path: {type: string}
              mode: {$ref: "#/components/schemas/WatchMode"}
        next: {type: string, description: "What to pass as `after` for the next page; empty on the last."}
    DataWatchSet:
      type: object
      additionalProperties: false
      required: [path, mode, zxid, data, encoding, stat]
      properties:
        path: {type: string}
        mode: {type: string, enum: [data]}
        zxid: {$ref: "#/components/schemas/Zxid"}
        data: {type: string}
        encoding: {$ref: "#/components/schemas/Encoding"}
        stat: {$ref: "#/components/schemas/Stat"}
    ChildrenWatchSet:
      type: object
      additionalProperties: false
      required: [path, mode, zxid, children, stat]
      properties:
        path: {type: string}
        mode: {type: string, enum: [children]}
        zxid: {$ref: "#/components/schemas/Zxid"}
        children: {type: array, items: {type: string, minLength: 1}}
        stat: {$ref: "#/components/schemas/Stat"}
    ExistsWatchSet:
      type: object
      additionalProperties: false
      required: [path, mode, zxid, exists, stat]
      properties:
        path: {type: string}
        mode: {type: string, enum: [exists, persistent, persistent_recursive]}
        zxid: {$ref: "#/components/schemas/Zxid"}
        exists: {type: boolean}
        stat:
          description: Null where there is no znode.
          oneOf:
            - {$ref: "#/components/schemas/Stat"}
            - {type: "null"}
    Event:
      description: |
        What happened to a znode. `data`, `encoding` and `version` are of `include=data`: as they are when the event is sent, or
        `superseded` where that is not what the event was about any more.
      type: object
      additionalProperties: false
      required: [type, path]
      properties:
        type: {type: string, enum: [NodeCreated, NodeDeleted, NodeDataChanged, NodeChildrenChanged]}
        path: {type: string}
        cause: {type: string, enum: [session_expired, session_closed, session_killed], description: Of a NodeDeleted by the end of a session.}
        watch: {type: string, enum: [data, exists, children], description: "In a `reset` to a session, the watch that this fired; it fires once, and is gone."}
        data: {type: string}
        encoding: {$ref: "#/components/schemas/Encoding"}
        version: {type: integer, minimum: 0}
        superseded: {type: boolean, const: true}
    StreamMessage:
      description: "The data of a message without a name: what one transaction did."
      type: object
      additionalProperties: false
      required: [zxid, events]
      properties:
        zxid: {$ref: "#/components/schemas/Zxid"}
        events: {type: array, minItems: 1, items: {$ref: "#/components/schemas/Event"}}
    StreamMark:
      description: "The data of `open`, which comes first or behind the states: live from this zxid; and of `bookmark`: all up to this zxid has been said."
      type: object
      additionalProperties: false
      required: [zxid, leader]
      properties:
        zxid: {$ref: "#/components/schemas/Zxid"}
        leader: {type: string, description: Empty while there is none.}
    StreamState:
      description: "The data of `state`: a znode as it is at the zxid of the `open` that follows."
      type: object
      additionalProperties: false
      required: [path, stat]
      properties:
        path: {type: string}
        data: {type: string}
        encoding: {$ref: "#/components/schemas/Encoding"}
        stat: {$ref: "#/components/schemas/Stat"}
    StreamReset:
      description: "The data of `reset`: something may be missing. What stats prove of the watched paths is in `events`."
      type: object
      additionalProperties: false
      required: [zxid, reason, events]
      properties:
        zxid: {$ref: "#/components/schemas/Zxid"}
        reason: {type: string, enum: [history, lagged, restored]}
        events: {type: array, items: {$ref: "#/components/schemas/Event"}}
        more: {type: boolean, const: true, description: More watches of the session fired than are in `events`.}
    StreamSession:
      description: "The data of `session`: the session is over, and the stream with it."
      type: object
      additionalProperties: false
      required: [zxid, owner, state]
      properties:
        zxid: {$ref: "#/components/schemas/Zxid"}
        owner: {$ref: "#/components/schemas/Owner"}
        state: {type: string, enum: [expired, closed, killed]}
    Sync:
      type: object
      additionalProperties: false
      required: [zxid]
      properties:
        zxid: {$ref: "#/components/schemas/Zxid"}
    PageConfig:
      type: object
      additionalProperties: false
      required: [member, version, banner, banner_colour, read_only]
      properties:
        member: {type: string, description: The name of the server the page is from.}
        version: {type: string, description: Of the program.}
        banner: {type: string, maxLength: 200, description: 'A line above every view; "" for none.'}
        banner_colour: {type: string, enum: ["", red, orange, green, blue, purple, grey]}
        read_only: {type: boolean, description: Whether the page offers no changes.}
    Cluster:
      type: object
      additionalProperties: false
      required: [name, cluster_id, leader, term, zxid, members]
      properties:
        name: {type: string, description: The server that answers.}
        cluster_id: {type: string, description: "Of all members of this cluster and of no other, in hex."}
        leader: {type: string, description: Empty while there is none.}
        term: {type: integer, minimum: 0}
        zxid: {$ref: "#/components/schemas/Zxid"}
        members:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [id, raft_addr, url, voter, observer, leader]
            properties:
              id: {type: string}
              raft_addr: {type: string}
              url: {type: string, description: For clients; empty while it is not known.}
              voter: {type: boolean}
              observer: {type: boolean, description: Whether it never votes. One that is neither is to vote once it has caught up.}
              leader: {type: boolean}
    NewMember:
      type: object
      additionalProperties: false
      required: [id, raft_addr, url]
      properties:
        id: {type: string, minLength: 1, maxLength: 255, description: "Its name, for ever."}
        raft_addr: {type: string, maxLength: 261, description: "Where the other members reach it, host:port; a host name is resolved at each dial."}
        url: {type: string, maxLength: 1024, description: Where clients reach it.}
        voter: {type: boolean, default: true, description: "False for an observer, which never votes."}
    NewLeader:
      type: object
      additionalProperties: false
      properties:
        id: {type: string, maxLength: 255, description: "The voter that is to lead; empty for whichever is most up to date."}
    ClusterReport:
      type: object
      additionalProperties: false
      required: [name, cluster_id, leader, term, zxid, members]
      properties:
        name: {type: string, description: The server that answers.}
        cluster_id: {type: string, description: "Of all members of this cluster and of no other, in hex."}
        leader: {type: string, description: Empty while there is none.}
        term: {type: integer, minimum: 0}
        zxid: {$ref: "#/components/schemas/Zxid"}
        members: {type: array, items: {$ref: "#/components/schemas/MemberReport"}}
    MemberReport:
      description: A member and how it says it is; all of that is zero, false or empty while it cannot be reached. Sizes in bytes, times in ms.
      type: object
      additionalProperties: false
      required: [id, raft_addr, url, voter, observer, leader, reachable, ready, zxid, lag, applied_index, snapshot_zxid, snapshot_time, znodes, data_bytes, disk_free_bytes, disk_full, sessions, streams, version, uptime_ms]
      properties:
        id: {type: string}
        raft_addr: {type: string}
        url: {type: string, description: For clients; empty while it is not known.}
        voter: {type: boolean}
        observer: {type: boolean, description: Whether it never votes. One that is neither is to vote once it has caught up.}
        leader: {type: boolean}
        reachable: {type: boolean, description: Whether it told how it is within a second.}
        ready: {type: boolean, description: Whether it has caught up since it started.}
        zxid: {$ref: "#/components/schemas/Zxid"}
        lag: {type: integer, minimum: 0, description: How many transactions it is behind the newest that one of them told of.}
        applied_index: {type: integer, minimum: 0, description: Of the log.}
        snapshot_zxid: {type: integer, minimum: 0, description: Of the newest snapshot on its disk; 0 before the first.}
        snapshot_time: {type: integer, minimum: 0, description: "When that was written, since the Unix epoch; of one from before its start, when its last transaction was."}
        znodes: {type: integer, minimum: 0}
        data_bytes: {type: integer, minimum: 0}
        disk_free_bytes: {type: integer, minimum: 0, description: Room on the disk of its data folder; 0 if it does not look.}
        disk_full: {type: boolean, description: Whether it takes only deletes for lack of room.}
        sessions: {type: integer, minimum: 0, description: That are alive in its state.}
        streams: {type: integer, minimum: 0, description: "Of events, and long polls."}
        version: {type: string, description: Of its program.}
        uptime_ms: {type: integer, minimum: 0}
    Limits:
      description: Sizes in bytes, times in ms.
      type: object
      additionalProperties: {type: integer, minimum: 0}
      required: [path_bytes, path_depth, data_bytes, txn_ops, txn_bytes, txn_body_bytes, precondition_tags, header_bytes, requests, concurrent_streams, drain_bytes, waiting_writes, waiting_write_bytes, disk_reserve_bytes, header_timeout_ms, idle_timeout_ms, body_timeout_ms, answer_timeout_ms, write_wait_ms, zxid_wait_ms, linearizable_wait_ms, sessions, session_ephemerals, session_name_bytes, session_watches, watches, keepalives, page_rows, streams, stream_paths, all_stream_paths, initial_streams, stream_bytes, history_records, history_bytes, session_timeout_min_ms, session_timeout_max_ms, session_timeout_default_ms, ended_session_ms, poll_wait_ms, stream_bookmark_ms, stream_life_ms, stream_write_timeout_ms, idempotency_key_bytes, outcomes, outcome_bytes, outcome_ms, tree_delete, missing_parents, txn_read_bytes, kept_read_bytes, ttl_ms, container_grace_ms, container_linger_ms, tree_reads, tree_rate, tree_line_bytes, tree_load_ops, tree_load_bytes, tree_load_min_bytes, tree_load_wait_ms, finds, find_text_bytes, find_ms, batch_txns, batch_ops, restore_bytes, restore_wait_ms, members, voters, failed_logins, failed_login_ms, failed_user_logins, failed_user_login_ms, password_checks]
    Restored:
      type: object
      additionalProperties: false
      description: What a restore came to.
      required: [zxid, from, znodes]
      properties:
        zxid: {type: integer, minimum: 0, description: Of the restored state; greater than any before it.}
        from: {type: integer, minimum: 0, description: Zxid of the backup.}
        znodes: {type: integer, minimum: 1, description: "That there are now, the root included."}
    Health:
      type: object
      additionalProperties: false
      required: [ok, checks]
      properties:
        ok: {type: boolean, const: true}
        checks: {type: array, items: {$ref: "#/components/schemas/Check"}}
    Check:
      type: object
      additionalProperties: false
      required: [name, ok, detail]
      properties:
        name: {type: string}
        ok: {type: boolean}
        detail: {type: string}
    Problem:
      description: |
        An error (RFC 9457). What is behind `retryable` is there only where the case has it.
      type: object
      additionalProperties: false
      required: [type, title, status, detail, code, path, zxid, retryable]
      properties:
        type: {type: string, pattern: "^urn:holt:problem:[a-z_]+$"}
        title: {type: string}
        status: {type: integer}
        detail: {type: string, description: For people.}
        code: {$ref: "#/components/schemas/Code"}
        path: {type: string, description: The znode it is about; empty if it is about none.}
        zxid: {$ref: "#/components/schemas/Zxid"}
        retryable: {type: boolean, description: Nothing was done and the same request may well succeed a little later.}
        current_version: {type: integer, minimum: 0, description: Of bad_version.}
        reason: {type: string, enum: [expired, closed, killed, unknown], description: "Of session_expired; unknown where it ended long ago, or never was."}
        done: {type: boolean, enum: [true], description: "Of session_expired, to a write that is sent again under its key: it was done, at `zxid`, and nothing of it is left."}
        ephemeral_owner: {type: string, description: "Of node_exists, to a PUT of an ephemeral znode: the session that the znode goes with; empty if it is not ephemeral."}
        limit: {type: integer, minimum: 0, description: Of too_large.}
        size: {type: integer, minimum: 0, description: "Of too_large, where it is known."}
        failed: {type: integer, minimum: 0, description: "Of a transaction, the op that was refused."}
        results:
          description: Of a transaction, how each op ended.
          type: array
          items:
            type: object
            additionalProperties: false
            required: [code]
            properties:
              code: {type: string, description: "`ok`, `rolled_back`, or the code of the one that was refused."}
        line: {type: integer, minimum: 1, description: "Of a tree to load, where it broke off, from 1."}
        loaded:
          $ref: "#/components/schemas/TreeLoaded"
          description: Of a tree to load, what was done before.
        checks: {type: array, items: {$ref: "#/components/schemas/Check"}, description: Of /livez and /readyz.}
    Code:
      description: The closed set of errors. Some belong to what this version does not have yet.
      type: string
      enum:
        - bad_arguments
        - invalid_acl
        - auth_failed
        - no_auth
        - cross_origin
        - no_node
        - no_watch
        - no_member
        - no_route
        - method_not_allowed
        - node_exists
        - not_empty
        - no_children_for_ephemerals
        - reconfig_in_progress
        - reconfig_unsafe
        - session_expired
        - bad_version
        - too_large
        - wrong_host
        - idempotency_mismatch
        - precondition_required
        - throttled
        - internal
        - not_implemented
        - no_leader
        - behind
        - shutting_down
        - outcome_unknown
        - quota_exceeded
        - disk_full
