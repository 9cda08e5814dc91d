db:
  host: db.internal
  port: 5432
debug: false
offset: "-5"
ratio: "0.25"
regions: '["eu","us"]'
release: "1.10"
tls: "off"
