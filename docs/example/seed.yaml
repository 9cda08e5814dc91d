shop:
  config:
    greeting: Hello
    report_seconds: 10
