# --- claims in Postgres: the function's login

resource "google_secret_manager_secret_iam_member" "postgres" {
  for_each = local.postgres_secrets

  project   = var.project_id
  secret_id = each.value
  role      = "roles/secretmanager.secretAccessor"
  member    = google_service_account.runtime.member
}

resource "google_sql_user" "runtime" {
  count = local.logs_in_by_iam ? 1 : 0

  project  = var.project_id
  instance = var.postgres.iam.instance
  type     = "CLOUD_IAM_SERVICE_ACCOUNT"
  name     = trimsuffix(google_service_account.runtime.email, ".gserviceaccount.com")
  # Postgres refuses to drop a role that has privileges. Without its service account the role cannot log in.
  deletion_policy = "ABANDON"
}

# A Cloud SQL instance has no IAM policy of its own, so a condition limits the grant to the instance.
resource "google_project_iam_member" "postgres" {
  count = local.logs_in_by_iam ? 1 : 0

  project = var.project_id
  role    = "roles/cloudsql.instanceUser"
  member  = google_service_account.runtime.member

  condition {
    title      = "${var.name}-instance"
    expression = "resource.name == \"projects/${var.project_id}/instances/${var.postgres.iam.instance}\" && resource.service == \"sqladmin.googleapis.com\""
  }
}
