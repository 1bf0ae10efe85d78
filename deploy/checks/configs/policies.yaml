# Every key of the message policies. Terraform escapes the & of a list, and leaves the other selectors alone.
project: my-shop
region: europe-west1

functions:
  documents:
    kind: dedup
    from: documents
    to: documents-newest
    select: { dedupId: [attribute:tenant, 'body:/r&d/order id'], onMissing: continue }
    latest: { key: 'body:/r&d/a~1b', version: attribute:time, retention: 9d }
  reminders:
    kind: delay
    from: reminders
    to: reminders-due
    select: { deliverAt: body:/at }
    expire: { after: 10m, onExpired: ack }
  searches: { kind: delay, from: searches, to: searches-quiet, debounce: { key: [body:/user], wait: 30s, maxWait: 5m, onMissing: continue } }
  ledger: { kind: fifo, from: ledger, to: ledger-ordered, select: { sequence: body:/n, sequenceKey: value:all } }
  payments:
    kind: pipeline
    from: payments
    to: payments-ready
    select: { delay: body:/wait, scheduleKey: attribute:user }

subscribers:
  index: { topic: orders, debounce: { key: body:/id, wait: 1s, maxWait: 1m }, expire: { after: 1h } }
  mirror: { topic: ledger-ordered, latest: { key: [body:/a, body:/b], version: body:/n } }
  billing: { topic: orders, once: true, later: true, select: { dedupId: body:/id, deliverAt: body:/at } }
