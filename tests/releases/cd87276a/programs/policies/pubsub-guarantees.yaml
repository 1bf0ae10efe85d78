functions:
  signups-once: { kind: dedup, from: signups, to: signups-unique, select: { dedupId: body:/id } }

subscribers:
  welcome: { topic: signups-unique }
  search: { topic: products, debounce: { key: body:/id, wait: 1h, maxWait: 2h } }
  mirror: { topic: prices, latest: { key: body:/id, version: body:/version } }
  reminders: { topic: reminders, later: true }
