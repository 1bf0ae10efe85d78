# Every key of the file and the values that it accepts. A typed variable would not do: Terraform drops unknown attributes
# and silently converts between strings, numbers and booleans.

locals {
  # Each pattern is matched against the value as JSON, which also checks its type.
  mapping  = { pattern = "\\{.*", expected = "a mapping" }
  boolean  = { pattern = "true|false", expected = "true or false" }
  topic    = { pattern = "\"${local.topic_id}\"", expected = "a topic ID: 3 to 255 letters, digits and -._~+%, beginning with a letter" }
  duration = { pattern = "\"[0-9]{1,9}[smhd]\"", expected = "a duration such as 90s, 15m, 12h or 8d" }
  integer  = { pattern = "\"?[1-9][0-9]{0,14}\"?", expected = "a positive integer" }
  text     = { pattern = "\"\\S(.*\\S)?\"|-?[0-9.]+", expected = "a string" }

  selector = { pattern = local.selector_json, expected = "attribute:NAME, or body: with a JSON Pointer such as body:/order/id" }
  key      = { pattern = "${local.selector_json}|\\[(${local.selector_json},?)+\\]", expected = "${local.selector.expected}, or a list of these" }
  period   = { pattern = "\"[1-9][0-9]{0,8}[smhd]\"", expected = local.duration.expected }

  selector_json = "\"(attribute:([^\"\\\\]|\\\\.)+|body:(/([^~\"\\\\]|\\\\.|~[01])*)?)\""
  topic_id      = "[A-Za-z][A-Za-z0-9._~+%-]{2,254}"

  # These accept one of a few words.
  choices = {
    "functions.*.kind"                           = ["dedup", "delay", "fifo", "pipeline", "saga"]
    "functions.*.select.onMissing"               = ["deadLetter", "continue"]
    "subscribers.*.select.onMissing"             = ["deadLetter", "continue"]
    "functions.*.expire.onExpired"               = ["deadLetter", "ack"]
    "subscribers.*.expire.onExpired"             = ["deadLetter", "ack"]
    "functions.*.env.CHECK_WINDOWS"              = ["on", "off", "enforce"]
    "functions.*.env.DEDUP_ON_CONFLICT"          = ["deadLetter", "ack", "process"]
    "functions.*.env.DEDUP_ON_STORE_UNAVAILABLE" = ["retry", "process"]
    "functions.*.env.DELAY_LEDGER"               = ["keys", "all", "off"]
    "functions.*.env.DELAY_PAYLOADS"             = ["on", "off"]
    "functions.*.env.LOG_LEVEL"                  = ["info", "debug"]
    "functions.*.env.ORDER_FAST_HOLD"            = ["on", "off"]
    "functions.*.env.ORDER_ON_GAP"               = ["wait", "skip"]
    "functions.*.env.ORDER_ON_POISON"            = ["block", "skip"]
    "functions.*.env.ORDER_ON_UNKNOWN_STALE"     = ["deadLetter", "ack"]
    "functions.*.env.ORDER_SCOPE"                = ["source", "consumer"]
    "functions.*.env.OUTBOX"                     = ["on", "off"]
    "functions.*.env.STRICT_ATTRIBUTES"          = ["on", "off"]
  }

  # Functions and subscribers both take these.
  policy_keys = {
    "select"             = local.mapping
    "select.dedupId"     = local.key
    "select.delay"       = local.selector
    "select.deliverAt"   = local.selector
    "select.scheduleKey" = local.key
    "select.sequence"    = local.selector
    "select.sequenceKey" = local.key
    "expire"             = local.mapping
    "expire.after"       = local.period
    "debounce"           = local.mapping
    "debounce.key"       = local.key
    "debounce.wait"      = local.period
    "debounce.maxWait"   = local.period
    "latest"             = local.mapping
    "latest.key"         = local.key
    "latest.version"     = local.selector
    "latest.retention"   = local.period
  }

  # * stands for a name that you choose.
  rules = merge(
    { for key, words in local.choices : key => { pattern = "\"(${join("|", words)})\"", expected = "one of ${join(", ", words)}" } },
    { for key, rule in local.policy_keys : "functions.*.${key}" => rule },
    { for key, rule in local.policy_keys : "subscribers.*.${key}" => rule },
    {
      "project"        = { pattern = "\"([a-z0-9.-]+:)?[a-z][a-z0-9-]{4,28}[a-z0-9]\"", expected = "a project ID such as my-shop" }
      "region"         = { pattern = "\"[a-z]+-[a-z]+[0-9]+\"", expected = "a region such as europe-west1" }
      "serviceAccount" = { pattern = "\"[^@\\s:/]+@[a-z0-9.-]+\\.gserviceaccount\\.com\"", expected = "the email address of a service account" }
      "desk"           = local.boolean

      "topics"            = local.mapping
      "topics.*"          = { pattern = local.mapping.pattern, expected = "{} or { existing: true }" }
      "topics.*.existing" = local.boolean

      "subscribers"           = local.mapping
      "subscribers.*"         = local.mapping
      "subscribers.*.topic"   = local.topic
      "subscribers.*.once"    = local.boolean
      "subscribers.*.inOrder" = local.boolean
      "subscribers.*.later"   = local.boolean

      "database"          = local.mapping
      "database.name"     = { pattern = "\"(\\(default\\)|[a-z][a-z0-9-]{2,61}[a-z0-9])\"", expected = "(default), or 4 to 63 lowercase letters, digits and hyphens" }
      "database.existing" = local.boolean
      "database.prefix"   = { pattern = "\"[A-Za-z][A-Za-z0-9-]{0,99}\"", expected = "up to 100 letters, digits and hyphens, beginning with a letter" }

      "republisher"           = local.mapping
      "republisher.service"   = { pattern = "\"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\"", expected = "the name of an App Engine service" }
      "republisher.createApp" = local.boolean
      "republisher.image"     = { pattern = "\"\\S+\"", expected = "a container image" }

      "alerts"          = { pattern = "false|\\{.*", expected = "false, or a mapping with channels" }
      "alerts.channels" = { pattern = "\\[(\"projects/[^/\"]+/notificationChannels/[^/\"]+\",?)*\\]", expected = "a list of names such as projects/P/notificationChannels/N" }

      "functions"          = local.mapping
      "functions.*"        = local.mapping
      "functions.*.from"   = local.topic
      "functions.*.to"     = local.topic
      "functions.*.steps"  = { pattern = "\\[(\"${local.topic_id}\",?)+\\]", expected = "a list of topic IDs" }
      "functions.*.module" = { pattern = "\".*\\.[cm]?[jt]s\"", expected = "the path of a TypeScript or JavaScript file" }
      "functions.*.env"    = local.mapping

      "functions.*.maxInstances" = { pattern = "[1-9][0-9]{0,8}", expected = "an integer of at least 1" }

      "functions.*.env.COUNTER_SCOPE"            = local.text
      "functions.*.env.DEDUP_LEASE"              = local.duration
      "functions.*.env.DEDUP_RETENTION"          = local.duration
      "functions.*.env.DELAY_SPREAD"             = local.duration
      "functions.*.env.HANDLER_TIMEOUT"          = local.duration
      "functions.*.env.MAX_BYTES_IN_FLIGHT"      = local.integer
      "functions.*.env.NODE_OPTIONS"             = local.text
      "functions.*.env.ORDER_GAP_TIMEOUT"        = local.duration
      "functions.*.env.ORDER_LEASE"              = local.duration
      "functions.*.env.ORDER_MAX_ATTEMPTS"       = local.integer
      "functions.*.env.ORDER_START"              = { pattern = "${local.integer.pattern}|\"counter\"", expected = "a positive integer, or counter" }
      "functions.*.env.OTEL_*"                   = local.text
      "functions.*.env.OUTBOX_RETENTION"         = local.duration
      "functions.*.env.OUTBOX_SHARDS"            = local.integer
      "functions.*.env.PUBLISHER_REPEATS_WITHIN" = local.duration
      "functions.*.env.REPUBLISHER_OUTAGE"       = local.duration
    },
  )

  # Terraform has no recursion, so the four levels of the file are listed one by one.
  level1 = [
    for key, value in try(merge(var.config), {}) : { path = key, parent = "", rule = key, value = value }
  ]
  level2 = flatten([for node in local.level1 : [
    for key, value in try(merge(node.value), {}) :
    { path = "${node.path}.${key}", parent = "${node.rule}.", rule = "${node.rule}.${contains(keys(local.rules), "${node.rule}.*") ? "*" : key}", value = value }
  ] if contains(keys(local.rules), node.rule)])
  level3 = flatten([for node in local.level2 : [
    for key, value in try(merge(node.value), {}) :
    { path = "${node.path}.${key}", parent = "${node.rule}.", rule = "${node.rule}.${key}", value = value }
  ] if contains(keys(local.rules), node.rule)])
  level4 = flatten([for node in local.level3 : [
    for key, value in try(merge(node.value), {}) :
    { path = "${node.path}.${key}", parent = "${node.rule}.", rule = "${node.rule}.${replace(key, "/^OTEL_[A-Z0-9_]+$/", "OTEL_*")}", value = value }
  ] if contains(keys(local.rules), node.rule)])

  nodes = [
    for node in concat(local.level1, local.level2, local.level3, local.level4) : {
      path     = node.path
      json     = try(jsonencode(node.value), "infinite")
      siblings = [for rule in keys(local.rules) : trimprefix(rule, node.parent) if startswith(rule, node.parent) && !strcontains(trimprefix(rule, node.parent), ".")]
      # A key such as "database.name" must not pass for the nested key.
      rule = strcontains(trimprefix(node.rule, node.parent), ".") ? null : lookup(local.rules, node.rule, null)
    }
  ]

  key_problems = concat(
    can(keys(var.config)) ? [] : ["config must be a mapping. Pass yamldecode(file(\"pubsub-guarantees.yaml\"))."],
    [for node in local.nodes : "${node.path} is not a known key. Use one of ${join(", ", node.siblings)}." if node.rule == null],
    [
      for node in local.nodes : join("", [
        "${node.path} must be ${node.rule.expected}, not ${substr(node.json, 0, 60)}.",
        contains(["true", "false"], node.json) ? " Put on, off, yes and no in quotes, or YAML reads them as booleans." : "",
      ]) if node.rule == null ? false : !can(regex("^(${node.rule.pattern})$", node.json))
    ],
  )
}
