functions:
  entries: { kind: dedup, from: accounts, to: accounts-unique, orderingKeys: true }
subscribers:
  ledger: { topic: accounts-unique, orderingKeys: true }
