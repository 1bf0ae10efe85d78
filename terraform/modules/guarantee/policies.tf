# Selectors, expiry, debounce and newest wins: docs/policies.md.

variable "select" {
  description = "Reads delivery settings from the message body or from other attributes. Each selector is `attribute:NAME` or `body:POINTER`, and the ID and the keys also accept a list. `on_missing` is deadLetter or continue."
  type = object({
    dedup_id     = optional(any)
    delay        = optional(string)
    deliver_at   = optional(string)
    schedule_key = optional(any)
    sequence     = optional(string)
    sequence_key = optional(any)
    on_missing   = optional(string)
  })
  default = null
}

variable "expire" {
  description = "Stops messages that are older than `after`, such as 10m, from being processed. `on_expired` is deadLetter or ack."
  type        = object({ after = string, on_expired = optional(string) })
  default     = null
}

variable "debounce" {
  description = "For delay functions: delivers only the last message of a burst. `key` is a selector or a list of selectors. `wait` and `max_wait` are durations such as 30s."
  type        = object({ key = any, wait = string, max_wait = string })
  default     = null
}

variable "latest" {
  description = "For dedup functions on Firestore: drops a message if a newer version of its key was already processed. `key` is a selector or a list, `version` is a selector, and `retention` is a duration such as 8d."
  type        = object({ key = any, version = string, retention = optional(string) })
  default     = null
}

locals {
  policy_values = { for name, value in {
    SELECT_DEDUP_ID     = try(var.select.dedup_id, null)
    SELECT_DELAY        = try(var.select.delay, null)
    SELECT_DELIVER_AT   = try(var.select.deliver_at, null)
    SELECT_SCHEDULE_KEY = try(var.select.schedule_key, null)
    SELECT_SEQUENCE     = try(var.select.sequence, null)
    SELECT_SEQUENCE_KEY = try(var.select.sequence_key, null)
    SELECT_ON_MISSING   = try(var.select.on_missing, null)
    EXPIRE_AFTER        = try(var.expire.after, null)
    EXPIRE_ON_EXPIRED   = try(var.expire.on_expired, null)
    DEBOUNCE_KEY        = try(var.debounce.key, null)
    DEBOUNCE_WAIT       = try(var.debounce.wait, null)
    DEBOUNCE_MAX_WAIT   = try(var.debounce.max_wait, null)
    LATEST_KEY          = try(var.latest.key, null)
    LATEST_VERSION      = try(var.latest.version, null)
    LATEST_RETENTION    = try(var.latest.retention, null)
  } : name => value if value != null }
  policy_variables = { for name, value in local.policy_values : name => try(tostring(value), jsonencode(value)) }

  # Delayed messages come back through the return topic, so that they are not delayed again by their own body.
  returns          = length(local.policy_values) > 0 && contains(["delay", "pipeline"], var.function)
  has_return_topic = var.return_topic || local.returns

  policy_environment = merge(local.policy_variables, !local.returns ? {} : {
    RETURN_TOPIC        = one(google_pubsub_topic.return[*].name)
    RETURN_SUBSCRIPTION = "${var.name}-return"
  })

  # By a pattern of variables: the pattern of their values, and the kinds that read them.
  policy_formats = {
    "SELECT_[^O].*|.*_KEY|.*_VERSION" = { pattern = "attribute:.+|body:(/([^~]|~[01])*)?", expected = "attribute:NAME, or body: with a JSON Pointer" }
    ".*_(AFTER|WAIT|RETENTION)"       = { pattern = "[1-9][0-9]{0,8}[smhd]", expected = "a duration such as 90s, 15m, 12h or 8d" }
    "SELECT_ON_MISSING"               = { pattern = "deadLetter|continue", expected = "deadLetter or continue" }
    "EXPIRE_ON_EXPIRED"               = { pattern = "deadLetter|ack", expected = "deadLetter or ack" }
  }
  policy_kinds = {
    "SELECT_(DEDUP_ID|ON_MISSING)|EXPIRE_.*" = ["dedup", "delay", "fifo", "pipeline"]
    "SELECT_(DELAY|DELIVER_AT|SCHEDULE_KEY)" = ["delay", "pipeline"]
    "SELECT_SEQUENCE.*"                      = ["fifo", "pipeline"]
    "DEBOUNCE_.*"                            = ["delay"]
    "LATEST_.*"                              = ["dedup"]
  }
  debounce_seconds = try([
    for duration in [var.debounce.wait, var.debounce.max_wait] :
    tonumber(trim(duration, "smhd")) * { s = 1, m = 60, h = 3600, d = 86400 }[substr(duration, -1, 1)]
  ], [0, 0])

  policy_problems = compact(flatten([
    [for name, value in local.policy_values : [
      [
        for names, format in local.policy_formats : "${replace(lower(name), "/^([a-z]+)_/", "$1.")} must be ${format.expected}."
        if can(regex("^(${names})$", name)) && !can([for part in coalescelist(flatten([value]), [""]) : regex("^(${format.pattern})$", part)])
      ],
      [
        for names, kinds in local.policy_kinds : "${replace(lower(name), "/^([a-z]+)_/", "$1.")} applies only to ${join(", ", kinds)}."
        if can(regex("^(${names})$", name)) && !contains(kinds, var.function)
      ],
    ]],
    var.select != null && !can(regex("SELECT_[^O]", join(" ", keys(local.policy_values)))) ? "select has no selector." : "",
    var.debounce != null && can(regex("SELECT_(DEL|SCHEDULE)", join(" ", keys(local.policy_values)))) ? "debounce cannot be combined with select.delay, deliver_at or schedule_key." : "",
    can(local.policy_values["SELECT_DELAY"]) && can(local.policy_values["SELECT_DELIVER_AT"]) ? "select takes either delay or deliver_at." : "",
    var.latest != null && var.dedup.on_store_unavailable == "process" ? "latest cannot be combined with dedup.on_store_unavailable = process." : "",
    local.debounce_seconds[0] > local.debounce_seconds[1] || local.debounce_seconds[1] > 604800 ? "debounce.max_wait must be between debounce.wait and 7d." : "",
    (var.debounce != null || can(local.policy_values["SELECT_SCHEDULE_KEY"])) && (var.delay == null ? false : var.delay.ledger == "off") ? "debounce and select.schedule_key need a delay.ledger other than off." : "",
    var.latest != null && (local.is_redis || local.is_postgres) ? "latest needs Firestore. Remove redis or postgres." : "",
    local.returns && !contains(var.republisher_returns.topics, "${var.name}-return") ? "Add ${var.name}-return to return_topics of the republisher, and pass its output `returns` as republisher_returns." : "",
  ]))
}
