# Cloud Scheduler starts a function's sweep every minute. The job does not retry, because the next sweep makes up for a
# failure. That is the default, and a retry_config that repeats it would show as a change in every plan.

resource "google_service_account" "sweep" {
  project      = var.project_id
  account_id   = "${var.function.name}-sweep"
  display_name = "Calls the sweep of ${var.function.name}"
}

# This value is unknown while the function is recreated, which forces the lost grant to be recreated too.
resource "terraform_data" "function" {
  input = var.function.uri
}

resource "google_cloud_run_service_iam_member" "sweep" {
  project  = var.project_id
  location = var.region
  service  = var.function.name
  role     = "roles/run.invoker"
  member   = google_service_account.sweep.member

  lifecycle {
    replace_triggered_by = [terraform_data.function]
  }
}

resource "google_cloud_scheduler_job" "sweep" {
  project          = var.project_id
  region           = var.region
  name             = "${var.function.name}-sweep"
  description      = "Sweeps ${var.function.name} for what is due and no delivery processes"
  schedule         = var.schedule
  time_zone        = "Etc/UTC"
  attempt_deadline = "${var.attempt_deadline_seconds}s"

  http_target {
    http_method = "POST"
    uri         = "${var.function.uri}/sweep"

    oidc_token {
      service_account_email = google_service_account.sweep.email
      audience              = var.function.uri
    }
  }

  # A job that an earlier release updated has Google's defaults here, and the provider cannot remove them.
  lifecycle {
    ignore_changes = [retry_config]
  }

  depends_on = [google_cloud_run_service_iam_member.sweep]
}
