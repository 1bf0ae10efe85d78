# The subscriptions through which Desk's worker learns of the changes to schedules. shared/src/config/schedule-changes.ts
# decides which consumers get one.

# It holds only copies, so Terraform may replace or delete it. It has no dead-letter policy.
resource "google_pubsub_subscription" "schedule_changes" {
  for_each = local.config.change_subscriptions

  project                    = local.project
  name                       = each.value.name
  topic                      = "projects/${coalesce(local.config.topics[each.value.topic].project, local.project)}/topics/${each.value.topic}"
  labels                     = local.labels
  filter                     = each.value.filter
  ack_deadline_seconds       = each.value.ackDeadlineSeconds
  message_retention_duration = "${each.value.retentionSeconds}s"

  push_config {
    push_endpoint = "${local.desk_push.url}/${each.key}"

    oidc_token {
      service_account_email = local.desk_push.service_account
      audience              = local.desk_push.url
    }
  }

  retry_policy {
    minimum_backoff = "${each.value.retry.minimumBackoffSeconds}s"
    maximum_backoff = "${each.value.retry.maximumBackoffSeconds}s"
  }

  expiration_policy {
    ttl = ""
  }

  # The worker must accept the pushes. A change that only the worker gets would hold a wanted reminder, so this is also
  # created after the consumer's subscription, and deleted before it.
  depends_on = [module.desk, module.functions, module.subscribers]
}
