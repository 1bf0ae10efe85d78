# A dedup function that keeps the order of ordering keys.
project: my-shop
region: europe-west1
functions:
  entries: { kind: dedup, from: accounts, to: accounts-unique, orderingKeys: true }
