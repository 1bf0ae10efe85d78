# The rules for select, expire, debounce and latest that involve several keys, as in emulator/src/config/policies.ts.

locals {
  required_policy_keys = { expire = ["after"], debounce = ["key", "wait", "maxWait"], latest = ["key", "version"] }
  delay_selectors      = ["select.delay", "select.deliverAt", "select.scheduleKey"]
  order_selectors      = ["select.sequence", "select.sequenceKey"]
  paths                = local.nodes[*].path

  # By function or subscriber: if `when` holds, none of the `keys` may be set.
  policy_rules = merge(
    { for name, function in local.functions : "functions.${name}" => [
      { when = function.kind == "saga", keys = ["select", "expire"], reason = "does not apply to kind saga" },
      { when = function.kind != "delay", keys = ["debounce"], reason = "applies only to delay" },
      { when = function.kind != "dedup", keys = ["latest"], reason = "applies only to dedup" },
      { when = !contains(["delay", "pipeline"], function.kind), keys = local.delay_selectors, reason = "applies only to delay, pipeline" },
      { when = !contains(["fifo", "pipeline"], function.kind), keys = local.order_selectors, reason = "applies only to fifo, pipeline" },
      { when = lookup(function.env, "DEDUP_ON_STORE_UNAVAILABLE", "") == "process", keys = ["latest"], reason = "needs the store. Remove DEDUP_ON_STORE_UNAVAILABLE" },
      { when = lookup(function.env, "DELAY_LEDGER", "") == "off", keys = ["debounce", "select.scheduleKey"], reason = "needs the ledger. Remove DELAY_LEDGER" },
    ] },
    { for name, subscriber in local.subscribers : "subscribers.${name}" => [
      { when = subscriber.inOrder, keys = ["debounce", "latest"], reason = "cannot be combined with inOrder" },
      { when = !subscriber.once, keys = ["select.dedupId"], reason = "needs once: true" },
      { when = !subscriber.later, keys = local.delay_selectors, reason = "needs later: true" },
      { when = !subscriber.inOrder, keys = local.order_selectors, reason = "needs inOrder: true" },
    ] },
  )
  policy_owners = { for node in local.level2 : node.path => node.value }

  policy_problems = [for owner, rules in local.policy_rules : [
    [for rule in rules : [for key in rule.keys : "${owner}.${key} ${rule.reason}." if rule.when && contains(local.paths, "${owner}.${key}")]],
    [for policy, required in local.required_policy_keys : [
      for key in required : "${owner}.${policy}.${key} is required."
      if contains(local.paths, "${owner}.${policy}") && !contains(local.paths, "${owner}.${policy}.${key}")
    ]],
    [
      for key in local.delay_selectors : "${owner}.${key} cannot be combined with debounce."
      if contains(local.paths, "${owner}.debounce") && contains(local.paths, "${owner}.${key}")
    ],
    can(local.policy_owners[owner].select.delay) && can(local.policy_owners[owner].select.deliverAt) ? ["${owner}.select takes either delay or deliverAt."] : [],
    try(length(setsubtract(keys(local.policy_owners[owner].select), ["onMissing"])) == 0, false) ? ["${owner}.select has no selector."] : [],
    [
      for seconds in try([[
        for duration in [local.policy_owners[owner].debounce.wait, local.policy_owners[owner].debounce.maxWait] :
        tonumber(trim(duration, "smhd")) * local.unit_seconds[substr(duration, -1, 1)]
      ]], []) : "${owner}.debounce.maxWait must be between debounce.wait and 7d." if seconds[0] > seconds[1] || seconds[1] > 604800
    ],
  ]]
}
