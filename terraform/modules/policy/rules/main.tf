# Applies the rules in model.tf to functions and subscribers. shared/src/config/evaluate.ts defines what a rule means.
# This is a part of the modules config and guarantee, and may change with any release.

variable "consumers" {
  description = "Functions and subscribers by name, with the keys of pubsub-guarantees.yaml. The `kind` of a subscriber is subscriber."
  type        = any
}

variable "upstreams" {
  description = "By consumer, the sorted names of the functions that publish to its topic."
  type        = map(list(string))
  default     = {}
}

locals {
  # The values that are set, as strings, by paths such as debounce and debounce.wait.
  settings = { for name, consumer in var.consumers : name => {
    for path, value in merge(consumer, [
      for key, parent in consumer : { for child, value in try(merge(parent), {}) : "${key}.${child}" => value }
    ]...) : path => try(tostring(value), jsonencode(value)) if value != null && value != false
  } }

  # Each consumer is checked by itself, and once for each function in front of it.
  cases = flatten([for name, settings in local.settings : [
    { name = name, levels = ["error", "warning", "version"], prefix = "", settings = settings },
    [for upstream in lookup(var.upstreams, name, []) : {
      name     = name
      levels   = ["chain"]
      prefix   = "Behind ${upstream}, "
      settings = merge(settings, { for path, value in local.settings[upstream] : "upstream.${path}" => value })
    }],
  ]])

  unit_milliseconds = { s = 1000, m = 60000, h = 3600000, d = 86400000 }
  # Each duration, and each list of durations, as a list of milliseconds.
  milliseconds = [for case in local.cases : {
    for path, value in case.settings :
    path => [for parts in regexall("([0-9]+)([smhd])", value) : tonumber(parts[0]) * local.unit_milliseconds[parts[1]]]
    if can(regex("^([0-9]+[smhd]|\\[(\"[0-9]+[smhd]\",?)+\\])$", value))
  }]

  conditions_by_path = { for test in local.conditions : test.path => test... }

  # The conditions that hold in each case. An expression fails if the other key is not set, which counts as false.
  holding = [for index, case in local.cases : flatten([for path, value in case.settings : [
    for test in try(local.conditions_by_path[path], []) : test.source if try(
      test.operator == "set" ? true :
      test.operator == "=" ? value == test.text :
      test.operator == "!=" ? value != case.settings[test.other] :
      test.operator == "~" ? can(regex(test.text, value)) :
      contains(
        { "<" = [-1], "<=" = [-1, 0], ">" = [1] }[test.operator],
        signum(
          try(sum(local.milliseconds[index][path]) * test.sumPercent / 100, max(local.milliseconds[index][path]...))
          -try(test.milliseconds, local.milliseconds[index][test.other][0])
        ),
      ),
      false,
    )
  ]])]

  # Terraform evaluates both sides of &&, so the rules whose keys are not set are left out first.
  candidates = [for case in local.cases : [
    for rule in local.rules : rule if length([for key in rule.keys : key if can(case.settings[key])]) > 0
  ]]
}

output "findings" {
  description = "One entry for each key that breaks a rule. `level` is error, warning, chain for a warning about the function in front, or version for a key that needs version 2 of PUBSUB_GUARANTEES."
  value = flatten([for index, case in local.cases : [
    for rule in local.candidates[index] : [
      for key in rule.keys : {
        name  = case.name
        key   = key
        level = rule.level
        text  = "${case.prefix}${trimprefix(key, "env.")} of ${case.name} ${rule.reason}."
      } if contains(local.holding[index], key)
    ]
    if alltrue([
      contains(case.levels, rule.level),
      length(rule.when) == 0 || anytrue([for test in rule.when : contains(local.holding[index], test)]),
      alltrue([for test in rule.all : contains(local.holding[index], test)]),
      !anytrue([for test in rule.unless : contains(local.holding[index], test)]),
    ])
  ]])
}
