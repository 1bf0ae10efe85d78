functions:
  bids: { kind: fifo, from: fifo-in, to: fifo-out, memory: 1Gi }
subscribers:
  auction: { topic: fifo-out, orderingKeys: true }
