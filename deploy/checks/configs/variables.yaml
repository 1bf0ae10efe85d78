# Every variable that deploy/gcloud.sh can set, with a saga, Desk and other names than the defaults.
project: other-project
region: us-central1
database: { name: '(default)', existing: true, prefix: shop }
republisher: { service: timers }
alerts: false
desk: true

topics:
  payments: { existing: true }

functions:
  order-sagas: { kind: saga, from: saga, steps: [stock, couriers], module: ./sagas.ts, env: { OUTBOX_SHARDS: 4 } }
  payments:
    kind: pipeline
    from: payments
    to: payments-ready
    env:
      CHECK_WINDOWS: enforce
      COUNTER_SCOPE: shop
      DEDUP_ON_CONFLICT: ack
      DEDUP_ON_STORE_UNAVAILABLE: process
      DELAY_LEDGER: all
      DELAY_SPREAD: 1h
      LOG_LEVEL: debug
      NODE_OPTIONS: --max-old-space-size=300
      ORDER_GAP_TIMEOUT: 10m
      ORDER_MAX_ATTEMPTS: 5
      ORDER_ON_GAP: skip
      ORDER_ON_POISON: skip
      ORDER_ON_UNKNOWN_STALE: ack
      ORDER_SCOPE: consumer
      ORDER_START: counter
      OTEL_TRACES_SAMPLER_ARG: 0.25
      OUTBOX: 'on'
      OUTBOX_RETENTION: 9d
      OUTBOX_SHARDS: 8
      PUBLISHER_REPEATS_WITHIN: 1h
      REPUBLISHER_OUTAGE: 2d
      STRICT_ATTRIBUTES: 'on'
