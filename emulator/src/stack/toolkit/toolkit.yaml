# The topology of `npm start`, the demos and `startToolkit`. toolkit-topology.ts gives it its local names.
#
# The leases are short, so that the claims and streams of a killed process are soon free again. 10s is the shortest
# stream lease that a pipeline accepts.
functions:
  dedup:
    kind: dedup
    from: dedup-in
    to: dedup-out
    env: { DEDUP_LEASE: 5s }
  delay:
    kind: delay
    from: delay-in
    to: delay-out
  fifo:
    kind: fifo
    from: fifo-in
    to: fifo-out
    env: { ORDER_LEASE: 10s, OUTBOX: "on" }
  pipeline:
    kind: pipeline
    from: pipeline-in
    to: pipeline-out
    env: { DEDUP_LEASE: 5s, ORDER_LEASE: 10s, OUTBOX: "on" }
  saga:
    kind: saga
    from: saga
    steps: [food-payments]
    module: ../../../examples/src/sagas/definitions.ts
    env: { DEDUP_LEASE: 5s }
database: { name: "(default)", existing: true }
republisher: { service: default }
