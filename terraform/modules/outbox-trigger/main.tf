# Eventarc notifies a function of each new outbox row, so the rows of a crashed program don't wait for the next sweep.
# The sweep is still needed, because an event can be lost.

locals {
  account = "${var.function.name}-outbox"
}

resource "google_service_account" "outbox" {
  project      = var.project_id
  account_id   = local.account
  display_name = "Eventarc calls ${var.function.name} as this account"
}

# This value is unknown while the function is recreated, which forces the lost grant to be recreated too.
resource "terraform_data" "function" {
  input = var.function.uri
}

resource "google_cloud_run_service_iam_member" "outbox" {
  project  = var.project_id
  location = var.region
  service  = var.function.name
  role     = "roles/run.invoker"
  member   = google_service_account.outbox.member

  lifecycle {
    replace_triggered_by = [terraform_data.function]
  }
}

# This role can only be granted on the project.
resource "google_project_iam_member" "receiver" {
  project = var.project_id
  role    = "roles/eventarc.eventReceiver"
  member  = google_service_account.outbox.member
}

# The first trigger of a project fails until the roles of Eventarc's service agent take effect.
resource "terraform_data" "grants" {
  triggers_replace = [google_service_account.outbox.unique_id]

  provisioner "local-exec" {
    command = "sleep ${var.wait_seconds}"
    # Windows has no sleep command. If the next step fails there, apply again.
    on_failure = continue
  }

  depends_on = [google_cloud_run_service_iam_member.outbox, google_project_iam_member.receiver]
}

resource "google_eventarc_trigger" "outbox" {
  project                 = var.project_id
  location                = var.location
  name                    = local.account
  labels                  = var.labels
  service_account         = google_service_account.outbox.email
  event_data_content_type = "application/protobuf"

  matching_criteria {
    attribute = "type"
    value     = "google.cloud.firestore.document.v1.created"
  }

  matching_criteria {
    attribute = "database"
    value     = var.firestore.database
  }

  matching_criteria {
    attribute = "document"
    value     = "${var.firestore.collection_prefix}-outbox-rows/{row}"
    operator  = "match-path-pattern"
  }

  destination {
    cloud_run_service {
      service = var.function.name
      region  = var.region
      path    = "/outbox"
    }
  }

  depends_on = [terraform_data.grants]
}
