# Linter configuration. The depguard rules define the dependencies between packages: a package may import only the
# packages that its rule allows. Test files are exempt, except for the black-box tests.
version: "2"
run:
  allow-parallel-runners: true # another checkout may be running the linter
linters:
  default: none
  enable: [depguard, errcheck, forbidigo, govet, ineffassign, misspell, staticcheck, unused]
  settings:
    errcheck:
      exclude-functions:
        # These fail only when the connection or process is already gone, so there is no one to report the error to.
        - (*encoding/json.Encoder).Encode
        - (net/http.ResponseWriter).Write
        - (net.Conn).SetDeadline
        - (*os.Process).Kill
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^raft\.Raft\.LeadershipTransfer
          msg: the library's transfer can block all later writes; use Node.handOver
        - pattern: ^raft\.Raft\.(Apply|ApplyLog|Barrier)$
          msg: a handover must be able to hold back every entry; use Node.submitEntry
        - pattern: ^filepath\.(Abs|Clean|Dir|Glob|Join|Walk|WalkDir)$
          msg: it removes ".." without regard to symbolic links; use package filename or os.DirFS
    staticcheck:
      # Disabled: style rules for the form of comments, names and error strings, and two optional rewrites.
      checks: [all, -ST1000, -ST1003, -ST1005, -ST1016, -ST1020, -ST1021, -ST1022, -QF1001, -QF1008]
    depguard:
      rules:
        znode:
          list-mode: strict
          files: ["**/raftfsm/znode/*.go", "!$test"]
          allow: [$gostd, holt/raftfsm/acl, github.com/cespare/xxhash/v2, github.com/tidwall/btree]
        pure: # every member must compute the same result, so no clock, randomness, disk, network or logging
          list-mode: lax
          files: ["**/raftfsm/znode/*.go", "**/raftfsm/acl/*.go", "**/raftfsm/command/*.go", "!$test"]
          allow: [net/netip] # parses addresses and does no I/O
          deny:
            - {pkg: time, desc: "pass the time in the command"}
            - {pkg: math/rand, desc: "pass random values in the command"}
            - {pkg: crypto/rand, desc: "pass random values in the command"}
            - {pkg: os, desc: "the state machine does no I/O"}
            - {pkg: net, desc: "the state machine does no I/O"}
            - {pkg: context, desc: "the state machine never blocks"}
            - {pkg: log, desc: "the state machine does no I/O"}
        acl:
          list-mode: strict
          files: ["**/raftfsm/acl/*.go", "!$test"]
          allow: [$gostd]
        background:
          list-mode: strict
          files: ["**/internal/base/acceptahead/*.go", "**/internal/base/background/*.go", "**/internal/base/dirsync/*.go", "**/internal/base/filename/*.go", "**/internal/base/logthrottle/*.go", "!$test"]
          allow: [$gostd]
        command:
          list-mode: strict
          files: ["**/raftfsm/command/*.go", "!$test"]
          allow: [$gostd, holt/raftfsm/acl, holt/raftfsm/znode]
        watch:
          list-mode: strict
          files: ["**/raftfsm/watch/*.go", "!$test"]
          allow: [$gostd, holt/raftfsm/znode]
        guard:
          list-mode: strict
          files: ["**/raftfsm/guard/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/dirsync, holt/internal/base/filename, holt/raftfsm/journal, github.com/hashicorp/raft$, github.com/hashicorp/raft-boltdb/v2, github.com/hashicorp/go-hclog, github.com/hashicorp/go-msgpack/v2, go.etcd.io/bbolt, golang.org/x/sys/unix]
        journal:
          list-mode: strict
          files: ["**/raftfsm/journal/*.go", "!$test"]
          allow: [$gostd, github.com/hashicorp/raft$]
        peer:
          list-mode: strict
          files: ["**/raftfsm/peer/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/logthrottle, holt/internal/base/background, holt/internal/base/certs, holt/internal/base/socket, github.com/hashicorp/raft$, golang.org/x/sys/unix]
        socket:
          list-mode: strict
          files: ["**/internal/base/socket/*.go", "!$test"]
          allow: [$gostd, golang.org/x/sys/unix]
        certs:
          list-mode: strict
          files: ["**/internal/base/certs/*.go", "**/internal/base/textfile/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/internal/base/textfile, golang.org/x/text]
        reaper:
          list-mode: strict
          files: ["**/raftfsm/reaper/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/raftfsm/znode]
        raftfsm:
          list-mode: strict
          files: ["**/raftfsm/*.go", "!$test"]
          allow:
            - $gostd
            - holt/internal/base/logthrottle
            - holt/internal/base/dirsync
            - holt/internal/base/filename
            - holt/internal/base/background
            - holt/raftfsm/acl
            - holt/raftfsm/command
            - holt/raftfsm/guard
            - holt/raftfsm/internal/simulation
            - holt/raftfsm/journal
            - holt/raftfsm/peer
            - holt/raftfsm/watch
            - holt/raftfsm/znode
            - github.com/hashicorp/raft$
            - github.com/hashicorp/go-hclog
            - github.com/klauspost/compress
            - golang.org/x/sys/unix
        sessions:
          list-mode: strict
          files: ["**/sessions/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/raftfsm/command, holt/raftfsm/znode]
        limits:
          list-mode: strict
          files: ["**/internal/service/limits/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/internal/base/socket]
        audit:
          list-mode: strict
          files: ["**/internal/service/audit/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background]
        login:
          list-mode: strict
          files: ["**/internal/service/login/*.go", "!$test"]
          allow: [$gostd, holt/raftfsm/acl, holt/internal/base/certs, holt/raftfsm/znode, golang.org/x/crypto/bcrypt, github.com/go-jose/go-jose/v4/json]
        sasl:
          list-mode: strict
          files: ["**/internal/service/login/sasl/*.go", "!**/krb5.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/internal/base/textfile, holt/raftfsm/acl, holt/internal/service/login$]
        krb5: # the only file that may use the Kerberos library
          list-mode: strict
          files: ["**/internal/service/login/sasl/krb5.go"]
          allow: [$gostd, github.com/jcmturner/gofork/encoding/asn1, github.com/jcmturner/gokrb5/v8]
        jwt:
          list-mode: strict
          files: ["**/internal/service/login/jwt/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/filename, holt/internal/base/background, holt/internal/base/textfile, holt/internal/base/certs, holt/internal/base/yamlfile, holt/internal/service/login$, github.com/go-jose/go-jose/v4, go.yaml.in/yaml/v3]
        service:
          list-mode: strict
          files: ["**/internal/service/*.go", "!$test"]
          allow: [$gostd, github.com/tidwall/btree, holt/internal/base/background, holt/raftfsm/acl, holt/raftfsm/command, holt/raftfsm/watch, holt/raftfsm/znode, holt/internal/service/audit, holt/internal/document, holt/internal/service/limits, holt/internal/service/login]
        no-protocol: # The rules about clients hold for every protocol.
          list-mode: lax
          files: ["**/sessions/**/*.go", "**/httpapi/internal/locks/*.go", "!**/internal/service/login/jwt/source.go", "!$test"] # That file fetches keys and serves no client.
          deny:
            - {pkg: net/http, desc: "HTTP belongs in httpapi"}
        wire:
          list-mode: strict
          files: ["**/httpapi/wire/*.go", "**/internal/base/units/*.go", "!$test"]
          allow: [$gostd]
        codec:
          list-mode: strict
          files: ["**/httpapi/codec/*.go", "!$test"]
          allow: [$gostd, holt/httpapi/wire, holt/raftfsm/acl, holt/raftfsm/watch, holt/raftfsm/znode]
        client:
          list-mode: strict
          files: ["**/httpapi/client/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/httpapi/client/internal, holt/httpapi/internal/lockqueue, holt/httpapi/wire, holt/raftfsm/acl, holt/internal/base/certs, github.com/r3labs/sse/v2]
        recipes:
          list-mode: strict
          files: ["**/httpapi/client/recipes/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/httpapi/client, holt/httpapi/wire]
        queue:
          list-mode: strict
          files: ["**/httpapi/internal/lockqueue/*.go", "!$test"]
          allow: [$gostd, github.com/tidwall/btree]
        locks:
          list-mode: strict
          files: ["**/httpapi/internal/locks/*.go", "!$test"]
          allow: [$gostd, github.com/tidwall/btree, holt/httpapi/internal/lockqueue, holt/httpapi/wire, holt/raftfsm/acl, holt/raftfsm/command, holt/raftfsm/znode, holt/internal/service]
        metrics:
          list-mode: strict
          files: ["**/httpapi/metrics/*.go", "!$test"]
          allow: [$gostd, holt/httpapi$, github.com/prometheus/client_golang/prometheus, github.com/prometheus/client_model/go]
        httpapi:
          list-mode: strict
          files: ["**/httpapi/*.go", "!$test"]
          allow:
            - $gostd
            - holt/internal/base/acceptahead
            - holt/internal/base/logthrottle
            - holt/internal/base/background
            - holt/httpapi/codec
            - holt/httpapi/internal/locks
            - holt/httpapi/internal/lockqueue
            - holt/internal/base/units
            - holt/httpapi/wire
            - holt/raftfsm/acl
            - holt/internal/base/certs
            - holt/raftfsm/command
            - holt/internal/base/socket
            - holt/raftfsm/znode
            - holt/internal/service/audit
            - holt/internal/document
            - holt/internal/service/limits
            - holt/internal/service/login
            - holt/internal/service
            - github.com/cespare/xxhash/v2
            - github.com/go-chi/chi/v5
        web:
          list-mode: strict
          files: ["**/web/*.go", "!$test"]
          allow: [$gostd]
        bench:
          list-mode: strict
          files: ["**/cmd/holt/internal/bench/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/internal/base/plural, holt/httpapi/client, holt/httpapi/wire]
        zookeeper:
          list-mode: strict
          files: ["**/internal/zookeeper/migrate/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/dirsync, holt/internal/base/filename, holt/internal/base/textfile, holt/internal/base/atomicfile, holt/internal/base/plural, holt/internal/base/setting, holt/internal/zookeeper/jute, holt/httpapi/wire, holt/raftfsm/acl, holt/raftfsm/command, holt/raftfsm/znode,
            github.com/go-zookeeper/zk, github.com/klauspost/compress/s2, github.com/magiconair/properties]
        jute:
          list-mode: strict
          files: ["**/internal/zookeeper/jute/*.go", "!$test"]
          allow: [$gostd]
        zookeeper-server:
          list-mode: strict
          files: ["**/internal/zookeeper/server/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/logthrottle, holt/internal/zookeeper/jute, holt/raftfsm/acl, holt/raftfsm/command, holt/internal/base/socket, holt/raftfsm/znode, holt/internal/service/limits, holt/internal/service/login, holt/internal/service]
        setting:
          list-mode: strict
          files: ["**/internal/base/setting/*.go", "**/internal/base/atomicfile/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/dirsync, holt/internal/base/filename, holt/internal/base/textfile, holt/internal/base/units, golang.org/x/sys/unix]
        complete:
          list-mode: strict
          files: ["**/cmd/holt/internal/complete/*.go"]
          allow: [$gostd, github.com/alecthomas/kong]
        access:
          list-mode: strict
          files: ["**/cmd/holt/internal/access/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/textfile, holt/internal/base/setting, holt/httpapi/client, holt/httpapi/wire, holt/raftfsm/acl, holt/raftfsm/znode, holt/internal/service, holt/internal/base/yamlfile, go.yaml.in/yaml/v3]
        source: # reads plain files for both the command line and a member
          list-mode: strict
          files: ["**/internal/document/source/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/filename, holt/internal/document, holt/internal/base/textfile, holt/raftfsm/znode]
        document:
          list-mode: strict
          files: ["**/internal/document/*.go", "**/internal/base/yamlfile/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/yamlfile, holt/raftfsm/acl, holt/internal/base/textfile, holt/raftfsm/znode, go.yaml.in/yaml/v3,
            github.com/magiconair/properties, github.com/tidwall/jsonc]
        statefulset:
          list-mode: strict
          files: ["**/internal/member/statefulset/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/textfile, holt/httpapi/wire]
        diagnosis:
          list-mode: strict
          files: ["**/internal/member/diagnosis/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/internal/base/plural, holt/httpapi/wire, holt/raftfsm$, holt/raftfsm/acl, holt/raftfsm/command, holt/raftfsm/peer, holt/raftfsm/znode]
        backup:
          list-mode: strict
          files: ["**/internal/member/backup/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/filename, holt/internal/base/background, holt/internal/base/certs, holt/internal/base/textfile, holt/internal/base/atomicfile, holt/internal/base/plural, holt/internal/base/shellwords,
            holt/raftfsm/znode, filippo.io/age, github.com/minio/minio-go/v7, github.com/moby/sys/mountinfo, gopkg.in/ini.v1]
        member: # wires the packages of a server together, independently of the command line
          list-mode: strict
          files: ["**/internal/member/*.go", "!$test"]
          allow:
            - $gostd
            - holt/internal/base/filename
            - holt/internal/base/background
            - holt/internal/base/atomicfile
            - holt/internal/member/backup
            - holt/internal/member/diagnosis
            - holt/internal/document/source
            - holt/internal/base/setting
            - holt/internal/member/statefulset
            - holt/internal/service/login/users
            - holt/internal/zookeeper/server
            - holt/httpapi
            - holt/raftfsm$
            - holt/raftfsm/acl
            - holt/internal/base/certs
            - holt/raftfsm/command
            - holt/internal/base/textfile
            - holt/raftfsm/guard
            - holt/raftfsm/peer
            - holt/raftfsm/reaper
            - holt/raftfsm/watch
            - holt/raftfsm/znode
            - holt/sessions
            - holt/web
            - github.com/kelseyhightower/envconfig
            - github.com/prometheus/client_golang/prometheus
            - github.com/prometheus/common/expfmt
        users:
          list-mode: strict
          files: ["**/internal/service/login/users/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/background, holt/internal/base/textfile, holt/internal/base/atomicfile, holt/raftfsm/acl, holt/internal/service/login, golang.org/x/crypto/bcrypt]
        leash:
          list-mode: strict
          files: ["**/cmd/holt/internal/leash/*.go", "!$test"]
          allow: [$gostd, golang.org/x/sys/unix]
        prompt:
          list-mode: strict
          files: ["**/cmd/holt/internal/prompt/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/filename, holt/internal/base/textfile, holt/cmd/holt/internal/complete, golang.org/x/term]
        demo:
          list-mode: strict
          files: ["**/cmd/holt/internal/demo/*.go", "!$test"]
          allow: [$gostd, holt/internal/base/filename, holt/internal/base/background, holt/httpapi/client, holt/httpapi/wire]
        main: # lists the subcommands, and is the only package that may import their groups
          list-mode: strict
          files: ["**/cmd/holt/*.go", "!$test"]
          allow: [$gostd, holt/cmd/holt/, holt/httpapi/client, holt/internal/base/textfile, github.com/alecthomas/kong]
        cmd: # client subcommands use only the HTTP API and the formats of exports and backups; no group imports another
          list-mode: strict
          files: ["**/cmd/holt/internal/*/*.go", "!$test", "!**/membercmd/*.go", "!**/internal/source/*.go"]
          allow:
            - $gostd
            - holt/internal/base/filename
            - holt/internal/base/background
            - holt/internal/base/atomicfile
            - holt/cmd/holt/internal/access
            - holt/internal/member/backup
            - holt/cmd/holt/internal/cli$
            - holt/cmd/holt/internal/linediff
            - holt/internal/document/source
            - holt/cmd/holt/internal/leash
            - holt/internal/base/plural
            - holt/cmd/holt/internal/prompt
            - holt/cmd/holt/internal/render
            - holt/internal/base/shellwords
            - holt/internal/base/setting
            - holt/internal/member/statefulset
            - holt/internal/service/login/users
            - holt/internal/zookeeper/migrate
            - holt/httpapi$
            - holt/httpapi/codec
            - holt/httpapi/client
            - holt/httpapi/wire
            - holt/raftfsm/acl
            - holt/internal/base/certs
            - holt/raftfsm/command
            - holt/internal/base/textfile
            - holt/raftfsm/znode
            - holt/internal/document
            - github.com/alecthomas/kong
            - github.com/netresearch/go-cron
            - golang.org/x/sys/unix
            - golang.org/x/term
        cmd-member: # subcommands that run a member or work on its data directory
          list-mode: strict
          files: ["**/cmd/holt/internal/membercmd/*.go", "!$test"]
          allow:
            - $gostd
            - holt/internal/base/filename
            - holt/cmd/holt/internal/cli$
            - holt/internal/member
            - holt/internal/base/plural
            - holt/internal/base/setting
            - holt/httpapi/client
            - holt/httpapi/wire
            - holt/internal/base/shellwords
            - holt/raftfsm$
            - holt/raftfsm/guard
            - github.com/alecthomas/kong
            - golang.org/x/sys/unix
        peers: # the benchmark shares no code with the servers that it measures
          list-mode: strict
          files: ["**/tests/peers/**"]
          allow: [$gostd, holt/tests/peers, golang.org/x/net/http2/hpack, golang.org/x/sys/unix]
        testutil: # any package's tests can import it without a cycle
          list-mode: strict
          files: ["**/tests/testutil/*.go"]
          allow: [$gostd]
        black-box: # these tests reach real processes only over HTTP; they may use znode's types to describe results
          list-mode: strict
          files: ["**/tests/**/*.go", "!**/tests/peers/**", "!**/tests/conformance/**"]
          allow:
            - $gostd
            - holt/httpapi/client
            - holt/httpapi/wire
            - holt/raftfsm/znode
            - holt/tests
            - holt/web # for its size budget
            - github.com/minio/minio-go/v7
            - holt/tests/processtest
            - holt/internal/service/login/jwt/jwttest
            - holt/internal/zookeeper/jute
            - github.com/anishathalye/porcupine
            - github.com/chromedp/cdproto
            - github.com/chromedp/chromedp
            - github.com/go-zookeeper/zk
            - github.com/oasdiff/yaml
            - mvdan.cc/sh/v3/syntax # parses the commands of the manual
  exclusions:
    presets: [std-error-handling] # Close, Flush, Print and similar
    rules:
      - path: _test\.go
        linters: [errcheck] # a test that ignores an error fails on a later check
      - path: raftfsm/(guard|peer)/.*_test\.go
        linters: [forbidigo] # these tests run the bare library
      - path: _test\.go|test/|tests/|internal/base/filename/
        text: use package filename # tests choose their own file names
        linters: [forbidigo]
      - text: AppendEntriesRequest\).Leader is deprecated # the library itself still sends it
        linters: [staticcheck]
      - path: (peertest|raftfsmtest|apitest|clienttest|processtest)/
        linters: [errcheck]
formatters:
  enable: [gofmt]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
