# The resources that a project needs once: enabled APIs, a bucket for source zips, and a build account.

locals {
  services = setunion(var.services, [
    "artifactregistry.googleapis.com",
    "cloudbuild.googleapis.com",
    "cloudfunctions.googleapis.com",
    "cloudresourcemanager.googleapis.com",
    "cloudscheduler.googleapis.com",
    "cloudtasks.googleapis.com",
    "firestore.googleapis.com",
    "iam.googleapis.com",
    "logging.googleapis.com",
    "monitoring.googleapis.com",
    "pubsub.googleapis.com",
    "run.googleapis.com",
    "storage.googleapis.com",
  ])
}

resource "google_project_service" "services" {
  for_each = local.services

  project = var.project_id
  service = each.value
  # Other services in the project may use these APIs.
  disable_on_destroy = false
}

# An API can reject calls for a short time after it is enabled.
resource "terraform_data" "services" {
  triggers_replace = [for service in google_project_service.services : service.id]

  provisioner "local-exec" {
    command = "sleep 60"
    # Windows has no sleep command. If the next step fails there, apply again.
    on_failure = continue
  }
}

resource "google_storage_bucket" "sources" {
  project                     = var.project_id
  name                        = coalesce(var.bucket_name, "${var.project_id}-pubsub-guarantees-sources")
  location                    = var.location
  labels                      = var.labels
  uniform_bucket_level_access = true
  public_access_prevention    = "enforced"
  # The zips can be rebuilt from source.
  force_destroy = true

  depends_on = [terraform_data.services]
}

resource "google_service_account" "build" {
  project      = var.project_id
  account_id   = var.build_account_id
  display_name = "Builds the functions of pubsub-guarantees"

  depends_on = [terraform_data.services]
}

resource "google_storage_bucket_iam_member" "build" {
  bucket = google_storage_bucket.sources.name
  role   = "roles/storage.objectViewer"
  member = google_service_account.build.member
}

# The builder reads the uploaded source from buckets that Cloud Functions and Cloud Run create under these names.
# Artifact Registry offers no such condition on repository names.
locals {
  build_conditions = {
    "roles/storage.objectViewer" = join(" || ", [
      "resource.name.startsWith(\"projects/_/buckets/gcf-v2-sources-\")",
      "resource.name.startsWith(\"projects/_/buckets/gcf-v2-uploads-\")",
      "resource.name.startsWith(\"projects/_/buckets/run-sources-\")",
    ])
  }
}

resource "google_project_iam_member" "build" {
  for_each = toset(["roles/artifactregistry.writer", "roles/logging.logWriter", "roles/storage.objectViewer"])

  project = var.project_id
  role    = each.value
  member  = google_service_account.build.member

  dynamic "condition" {
    for_each = [for role, expression in local.build_conditions : expression if role == each.value]

    content {
      title      = "builds"
      expression = condition.value
    }
  }
}

# A new grant typically takes effect within two minutes, and a build is not retried.
resource "terraform_data" "build_grants" {
  triggers_replace = [google_service_account.build.unique_id, local.build_conditions]

  provisioner "local-exec" {
    command = "sleep 120"
    # Windows has no sleep command. If the next step fails there, apply again.
    on_failure = continue
  }

  depends_on = [google_project_iam_member.build, google_storage_bucket_iam_member.build]
}
