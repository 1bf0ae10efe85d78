project: demo-project
region: europe-west1

functions:
  orders-once: { kind: dedup, from: orders, to: orders-unique, orderingKeys: true, env: { CHECK_WINDOWS: 'off', LOG_LEVEL: info, STRICT_ATTRIBUTES: harmful } }
  reminders: { kind: delay, from: reminders, to: reminders-due }
  # The quotes and placeholders must stay text in Terraform's templates, in Bash and in gcloud's flags.
  accounts:
    kind: dedup
    from: accounts
    to: accounts-newest
    filter: attributes.type = "${var.a} %{ if b } $(exit) 'c'; <d> & \"e\""
    latest:
      key: [orderingKey, 'value:${var.a} $(exit) "b" <c> & d=e,f']
      version: { firstOf: [body:/after/version, body:/before/version] }
      onMissing: continue
      onTie: lastPublished

subscriptions:
  invoices: { topic: orders-unique, exactlyOnce: true }
  reminders: { topic: reminders-due }

subscribers:
  billing: { topic: orders, once: true, inOrder: true, later: true }
  audit: { topic: events, subscription: audit.Trail, filter: 'NOT attributes.type = "${test}"', orderingKeys: true }
  mail:
    topic: reminders-due
    once: { retention: 30d, onConflict: ack }
    retry: { after: [1m, 1h] }
    throttle: { key: { firstOf: [body:/account, 'value:${none}'] }, limit: 100, per: 1m, burst: 5 }

topics:
  events: { project: shop-core }
