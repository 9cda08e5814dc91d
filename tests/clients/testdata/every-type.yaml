# PyYAML and js-yaml agree on each top-level key, unless its name begins with "disputed".
booleans: {lower: true, title: False, upper: TRUE}
integers: {zero: 0, negative: -17, largest: 9007199254740991}
fractions: {whole: 3.0, padded: 1.10, small: 0.00001, exponent: 6.02e+23, long: 0.30000000000000004}
respelled: {signed: +4, hexadecimal: 0x1F, bare: .5, list: [0x10]}
nulls:
  word: null
  title: Null
  tilde: ~
  omitted:
empty: {string: "", list: [], mapping: {}, nested: {mapping: {}}}
lookalikes: {pin: "1234", flag: 'true', nothing: "null", list: "[1]", mapping: "{}", tagged: !!str 5, answer: "no"}
text: {plain: db.internal, version: 1.2.3, spaces: " a ", escapes: "é😀\t\"\\\u2028", price: pa$$w0rd}
literal: |
  two
    lines
folded: >-
  one
  line
mixed: [1, 3.0, "2", False, null, ~, "", [], {}, [[0.5]]]
servers:
  - host: a
    weight: 1.0
    labels: {app.example/name: web}
  - {host: b, tls: True, ports: [80, "443"]}
keys: {/fonts: 1, text/html: 2, 10.0.0.0/8: {a/: 3}, "404": 4, 500: 5, "a b": 6, 100%: 7}
defaults: &defaults {retries: 3, verbose: False}
merged:
  <<: *defaults
  retries: "4"
disputed-word: no
disputed-octal: 010
disputed-exponent: 1e3
