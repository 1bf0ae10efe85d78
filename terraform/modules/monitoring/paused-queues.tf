# Detects a paused queue. Such a queue attempts no task, and no metric has its state, so this matches the audit log.

resource "google_monitoring_alert_policy" "paused" {
  for_each = local.queues

  project               = var.project_id
  display_name          = "${local.name}: pause of ${each.key}"
  combiner              = "OR"
  severity              = "ERROR"
  notification_channels = var.notification_channels
  user_labels           = var.labels

  conditions {
    display_name = "The queue was paused"

    condition_matched_log {
      filter = join(" AND ", [
        "protoPayload.serviceName = \"cloudtasks.googleapis.com\"",
        # The full name includes the version of the API.
        "protoPayload.methodName : \".CloudTasks.PauseQueue\"",
        "protoPayload.resourceName =~ \"/locations/${each.value.location}/queues/${each.value.name}$\"",
      ])
    }
  }

  alert_strategy {
    auto_close = "604800s"

    notification_rate_limit {
      period = "3600s"
    }
  }

  documentation {
    mime_type = "text/markdown"
    content   = "Delayed messages and retries wait until you resume the queue, and can be lost after eight days. The log entry names the queue. Run `gcloud tasks queues resume QUEUE --location=${each.value.location} --project=${var.project_id}`, and close this incident. See docs/incidents/pause.md#pause-the-delay-queues."
  }
}
