functions:
  steps-later: { kind: delay, from: steps, to: steps-due }
  steps-fifo:
    kind: fifo
    from: steps-due
    to: steps-sorted
    select: { sequenceKey: attribute:parcel, sequence: attribute:step }
    env: { ORDER_MAX_ATTEMPTS: "5" }
subscribers:
  tracking: { topic: steps-sorted, orderingKeys: true }
