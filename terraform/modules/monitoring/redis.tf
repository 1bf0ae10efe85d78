# Warns before Redis is full. The backlog alert opens only after messages have begun to fail.

resource "google_monitoring_alert_policy" "redis_memory" {
  count = var.redis_instance == null ? 0 : 1

  project               = var.project_id
  display_name          = "${local.name}: memory of Redis"
  combiner              = "OR"
  severity              = "WARNING"
  notification_channels = var.notification_channels
  user_labels           = var.labels

  conditions {
    display_name = "Redis has used more than 80% of its memory for 5 minutes"

    condition_threshold {
      # The label can hold the instance's full path.
      filter          = "resource.type = \"redis_instance\" AND resource.labels.instance_id = monitoring.regex.full_match(\"(.*/)?${var.redis_instance}\") AND metric.type = \"redis.googleapis.com/stats/memory/usage_ratio\""
      comparison      = "COMPARISON_GT"
      threshold_value = 0.8
      duration        = "300s"

      # The primary and its standby each report their own ratio, so the series are not summed.
      aggregations {
        alignment_period   = "60s"
        per_series_aligner = "ALIGN_MAX"
      }
    }
  }

  documentation {
    mime_type = "text/markdown"
    content   = "When Redis is full, messages fail and can become dead letters. Raise `stores.redis.create.memoryGb` in the config file, or `memory_size_gb` in the store-redis module. Resizing briefly drops connections. See docs/incidents/redis-memory.md."
  }
}
