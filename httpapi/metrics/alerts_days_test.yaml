# Tests the alerts that span hours or days, with a longer evaluation interval than alerts_test.yaml. Run with promtool test rules.
rule_files: [alerts.yaml]
evaluation_interval: 30m

tests:
  - name: HoltBackupOld after hourly backups have stopped
    interval: 30m
    input_series:
      - {series: 'holt_backup_last_success_timestamp_seconds{job="holt",instance="holt-1:7070"}', values: '0+1800x10 18000x20'}
      - {series: 'holt_backup_interval_seconds{job="holt",instance="holt-1:7070"}', values: '3600x120'}
      - {series: 'holt_backup_last_success_timestamp_seconds{job="holt",instance="holt-2:7070"}', values: '0+1800x8 14400x22'}
      - {series: 'holt_backup_interval_seconds{job="holt",instance="holt-2:7070"}', values: '3600x120'}
    promql_expr_test:
      - expr: ALERTS{alertname="HoltBackupOld",alertstate="firing"}
        eval_time: 7h
        exp_samples: []
      - expr: ALERTS{alertname="HoltBackupOld",alertstate="firing"}
        eval_time: 8h
        exp_samples:
          - {labels: 'ALERTS{alertname="HoltBackupOld",alertstate="firing",severity="ticket",job="holt"}', value: 1}

  - name: HoltBackupOld if no backup has ever succeeded
    interval: 30m
    input_series:
      - {series: 'holt_backup_last_success_timestamp_seconds{job="holt",instance="holt-1:7070"}', values: '0x20'}
      - {series: 'holt_backup_interval_seconds{job="holt",instance="holt-1:7070"}', values: '3600x120'}
      - {series: 'holt_backup_last_success_timestamp_seconds{job="holt",instance="holt-2:7070"}', values: '0x20'}
      - {series: 'holt_backup_interval_seconds{job="holt",instance="holt-2:7070"}', values: '3600x120'}
    promql_expr_test:
      - expr: ALERTS{alertname="HoltBackupOld",alertstate="firing"}
        eval_time: 4h
        exp_samples:
          - {labels: 'ALERTS{alertname="HoltBackupOld",alertstate="firing",severity="ticket",job="holt"}', value: 1}

  - name: HoltBackupOld ignores members that leave the backups to another
    interval: 30m
    input_series:
      - {series: 'holt_backup_last_success_timestamp_seconds{job="holt",instance="holt-1:7070"}', values: '0+1800x20'}
      - {series: 'holt_backup_interval_seconds{job="holt",instance="holt-1:7070"}', values: '3600x120'}
      - {series: 'holt_backup_last_success_timestamp_seconds{job="holt",instance="holt-2:7070"}', values: '1800x20'}
      - {series: 'holt_backup_interval_seconds{job="holt",instance="holt-2:7070"}', values: '3600x120'}
      - {series: 'holt_backup_last_success_timestamp_seconds{job="holt",instance="holt-3:7070"}', values: '0x20'}
      - {series: 'holt_backup_interval_seconds{job="holt",instance="holt-3:7070"}', values: '3600x120'}
    promql_expr_test:
      - expr: ALERTS{alertname="HoltBackupOld",alertstate="firing"}
        eval_time: 9h
        exp_samples: []

  - name: HoltBackupOld follows a weekly schedule
    interval: 30m
    input_series:
      - {series: 'holt_backup_last_success_timestamp_seconds{job="holt",instance="holt-1:7070"}', values: '1800x120'}
      - {series: 'holt_backup_interval_seconds{job="holt",instance="holt-1:7070"}', values: '604800x120'}
    promql_expr_test:
      - expr: ALERTS{alertname="HoltBackupOld",alertstate="firing"}
        eval_time: 50h
        exp_samples: []

  - name: HoltBackupOld ignores a cluster without a schedule
    interval: 30m
    input_series:
      - {series: 'holt_backup_last_success_timestamp_seconds{job="holt",instance="holt-1:7070"}', values: '0x20'}
      - {series: 'holt_backup_interval_seconds{job="holt",instance="holt-1:7070"}', values: '0x120'}
    promql_expr_test:
      - expr: ALERTS{alertname="HoltBackupOld",alertstate="firing"}
        eval_time: 9h
        exp_samples: []

  - name: HoltCertificateExpires for a certificate that lasts a day
    interval: 30m
    input_series:
      - {series: 'holt_certificate_expiry_timestamp_seconds{job="holt",instance="holt-1:7070",use="members",of="certificate"}', values: '86400x60'}
      - {series: 'holt_certificate_lifetime_seconds{job="holt",instance="holt-1:7070",use="members",of="certificate"}', values: '86400x60'}
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname=~"HoltCertificate.*"})
        eval_time: 17h
        exp_samples: []
      - expr: count by (severity) (ALERTS{alertname=~"HoltCertificate.*"})
        eval_time: 19h
        exp_samples:
          - {labels: '{severity="ticket"}', value: 1}
      - expr: count by (severity) (ALERTS{alertname=~"HoltCertificate.*"})
        eval_time: 22h
        exp_samples:
          - {labels: '{severity="ticket"}', value: 1}
          - {labels: '{severity="page"}', value: 1}

  - name: HoltCertificateExpires
    interval: 30m
    input_series:
      - {series: 'holt_certificate_expiry_timestamp_seconds{job="holt",instance="holt-1:7070",use="members",of="certificate"}', values: '1300000x80'}
      - {series: 'holt_certificate_expiry_timestamp_seconds{job="holt",instance="holt-2:7070",use="members",of="certificate"}', values: '100000x80'}
      - {series: 'holt_certificate_expiry_timestamp_seconds{job="holt",instance="holt-3:7070",use="clients",of="ca"}', values: '9000000x80'}
    promql_expr_test:
      - expr: ALERTS{alertname="HoltCertificateExpires",alertstate="firing"}
        eval_time: 5h
        exp_samples:
          - {labels: 'ALERTS{alertname="HoltCertificateExpires",alertstate="firing",severity="page",instance="holt-2:7070",job="holt",use="members",of="certificate"}', value: 1}
      - expr: ALERTS{alertname="HoltCertificateExpiresSoon",alertstate="firing",instance="holt-1:7070"}
        eval_time: 1h
      - expr: ALERTS{alertname="HoltCertificateExpiresSoon",alertstate="firing",instance!="holt-2:7070"}
        eval_time: 30h
        exp_samples:
          - {labels: 'ALERTS{alertname="HoltCertificateExpiresSoon",alertstate="firing",severity="ticket",instance="holt-1:7070",job="holt",use="members",of="certificate"}', value: 1}
