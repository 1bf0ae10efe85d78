project: demo-project
region: europe-west1

functions:
  orders-once: { kind: dedup, from: orders, to: orders-unique }
  reminders: { kind: delay, from: reminders, to: reminders-due }
  ledger: { kind: fifo, from: ledger, to: ledger-ordered }
  payments: { kind: pipeline, from: payments, to: payments-ready }
