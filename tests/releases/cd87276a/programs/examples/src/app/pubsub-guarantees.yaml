subscribers:
  place-order: { topic: place-order, later: true } # The orchestrator has the saga's name.
  stock: { topic: stock }
  payments: { topic: payments }
  shipping: { topic: shipping }
