output "config" {
  description = "The config with defaults filled in. `topics` lists every topic that the file names. Each function's `seconds` has the durations from its `env`, in seconds."
  value = {
    project        = try(local.file.project, "")
    region         = try(local.file.region, "")
    serviceAccount = try(local.file.serviceAccount, null)
    desk           = try(local.file.desk, false)
    topics         = local.topics
    functions      = local.functions
    subscribers    = local.subscribers
    republisher    = local.republisher
    database       = merge({ name = "pubsub-guarantees", existing = false, prefix = "pubsub-guarantees" }, try(local.file.database, {}))
    alerts         = { enabled = try(local.file.alerts, true) != false, channels = try(local.file.alerts.channels, []) }
  }

  precondition {
    condition     = length(local.problems) == 0
    error_message = "pubsub-guarantees.yaml is not valid:\n${join("\n", [for problem in local.problems : "  ${problem}"])}"
  }
}
