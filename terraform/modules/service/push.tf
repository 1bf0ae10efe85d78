# Pub/Sub, Cloud Scheduler and Cloud Tasks all call the service as NAME-push, so the program checks only one account.

locals {
  pubsub_agent = "serviceAccount:service-${var.project_number}@gcp-sa-pubsub.iam.gserviceaccount.com"
  runtime      = "serviceAccount:${var.service_account}"
}

resource "google_service_account" "push" {
  count = var.service.is_pushed ? 1 : 0

  project      = var.project_id
  account_id   = "${var.name}-push"
  display_name = "Google calls the service ${var.name} as this account"
}

# A public service gets this grant too, so that no push is rejected when it becomes private.
resource "google_cloud_run_v2_service_iam_member" "push" {
  count = var.service.is_pushed ? 1 : 0

  project  = var.project_id
  location = var.region
  name     = google_cloud_run_v2_service.service[0].name
  role     = "roles/run.invoker"
  member   = google_service_account.push[0].member

  lifecycle {
    # Recreating a service removes the roles that were granted on it.
    replace_triggered_by = [google_cloud_run_v2_service.service[count.index].id]
  }
}

# The agents of Cloud Scheduler and Cloud Tasks can always create tokens. Pub/Sub's agent cannot in older projects.
resource "google_service_account_iam_member" "pubsub_agent" {
  count = var.service.is_pushed ? 1 : 0

  service_account_id = google_service_account.push[0].name
  role               = "roles/iam.serviceAccountTokenCreator"
  member             = local.pubsub_agent
}

# Creating a wake-up task with a token requires permission to act as the token's account.
resource "google_service_account_iam_member" "wake" {
  count = var.wake_queue == null ? 0 : 1

  service_account_id = google_service_account.push[0].name
  role               = "roles/iam.serviceAccountUser"
  member             = local.runtime
}

# The job does not retry, because the next sweep makes up for a failure.
resource "google_cloud_scheduler_job" "sweep" {
  count = var.service.is_pushed ? 1 : 0

  project          = var.project_id
  region           = var.region
  name             = "${var.name}-sweep"
  description      = "Runs the sweeps of the service ${var.name}"
  schedule         = "* * * * *"
  time_zone        = "Etc/UTC"
  attempt_deadline = "900s"

  http_target {
    http_method = "POST"
    uri         = "${local.url}?sweep"

    oidc_token {
      service_account_email = local.caller
      audience              = local.origin
    }
  }

  # Google can add its defaults here during an update, and the provider cannot remove them.
  lifecycle {
    ignore_changes = [retry_config]
  }

  depends_on = [google_cloud_run_v2_service_iam_member.push]
}
