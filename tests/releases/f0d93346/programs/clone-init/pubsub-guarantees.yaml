# project: my-project # "deploy" needs a project and a region
# region: europe-west1
functions:
  orders-once: { kind: dedup, from: orders, to: orders-unique }
  reminders: { kind: delay, from: reminders, to: reminders-due }
  parcels: { kind: fifo, from: parcels, to: parcels-sorted }
