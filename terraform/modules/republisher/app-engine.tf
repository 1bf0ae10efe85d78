# The republisher on App Engine standard. It recognizes tasks by headers that App Engine strips from external requests.

locals {
  creates_app = var.app_engine == null ? false : var.app_engine.create_application
  version     = local.is_app_engine ? "v${substr(sha256(jsonencode([filemd5(var.app_engine.zip), local.allocator, local.environment, local.of_version])), 0, 12)}" : null
  # Whether this module creates the app must not affect the version, because users may remove that setting later.
  of_version = var.app_engine == null ? null : {
    for key, value in var.app_engine : key => value if !contains(["create_application", "location", "internal_only", "uniform_bucket"], key)
  }

  # The bucket may also hold the user's source. Only a bucket with uniform access accepts a condition.
  source_conditions = try(var.app_engine.uniform_bucket, false) ? [
    "resource.name.startsWith(\"projects/_/buckets/${var.app_engine.bucket}/objects/${var.name}/\")"
  ] : []
}

resource "google_app_engine_application" "app" {
  count = local.creates_app ? 1 : 0

  project     = var.project_id
  location_id = var.app_engine.location

  # A new app takes the name (default) for a Datastore-mode database, unless that database already exists.
  depends_on = [var.firestore]
}

resource "google_storage_bucket_object" "source" {
  count = local.is_app_engine ? 1 : 0

  bucket = var.app_engine.bucket
  name   = "${var.name}/republisher-${filemd5(var.app_engine.zip)}.zip"
  source = var.app_engine.zip
}

# App Engine builds a version as the account that runs it.
resource "google_storage_bucket_iam_member" "build" {
  count = local.is_app_engine ? 1 : 0

  bucket = var.app_engine.bucket
  role   = "roles/storage.objectViewer"
  member = google_service_account.runtime.member

  dynamic "condition" {
    for_each = local.source_conditions

    content {
      title      = "${var.name}-source"
      expression = condition.value
    }
  }
}

# Artifact Registry offers no IAM condition on repository names, and App Engine creates its repository in the first build.
resource "google_project_iam_member" "build" {
  for_each = local.is_app_engine ? toset(["roles/artifactregistry.writer", "roles/logging.logWriter"]) : []

  project = var.project_id
  role    = each.value
  member  = google_service_account.runtime.member
}

# The build fails unless both the version's account and the App Engine default account administer the staging bucket.
locals {
  # A domain-scoped project "example.com:shop" appears as "shop.example.com" in App Engine's names.
  app_name = join(".", reverse(split(":", var.project_id)))

  default_account = "serviceAccount:${local.app_name}@appspot.gserviceaccount.com"
  # Don't read this from a grant. The provider rewrites a grant's bucket to b/NAME during the apply.
  staging_bucket = "staging.${local.app_name}.${local.app_name == var.project_id ? "" : "a."}appspot.com"
}

resource "google_storage_bucket_iam_member" "staging" {
  count = local.is_app_engine ? 1 : 0

  bucket = local.staging_bucket
  role   = "roles/storage.admin"
  member = google_service_account.runtime.member

  depends_on = [google_app_engine_application.app]
}

resource "google_storage_bucket_iam_member" "staging_default" {
  count = local.is_app_engine ? 1 : 0

  bucket = local.staging_bucket
  role   = "roles/storage.admin"
  member = local.default_account

  depends_on = [google_app_engine_application.app]
}

# A new project may build as the default account, which has no role in organizations created since May 2024.
resource "google_project_iam_member" "build_default" {
  for_each = local.is_app_engine ? toset(["roles/artifactregistry.writer", "roles/logging.logWriter"]) : []

  project = var.project_id
  role    = each.value
  member  = local.default_account

  # The condition is always true. It makes this a separate binding, so destroying it leaves the same role in place if
  # the user granted it for another service.
  condition {
    title      = "${var.name}-builds"
    expression = "request.time > timestamp(\"2000-01-01T00:00:00Z\")"
  }

  depends_on = [google_app_engine_application.app]
}

resource "google_storage_bucket_iam_member" "build_default" {
  count = length(local.source_conditions)

  bucket = var.app_engine.bucket
  role   = "roles/storage.objectViewer"
  member = local.default_account

  condition {
    title      = "${var.name}-source"
    expression = local.source_conditions[0]
  }

  depends_on = [google_app_engine_application.app]
}

# A new grant typically takes effect within two minutes, and a build is not retried.
resource "terraform_data" "build_grants" {
  count = local.is_app_engine ? 1 : 0

  triggers_replace = concat([google_service_account.runtime.unique_id, keys(google_project_iam_member.build_default)], local.source_conditions)

  provisioner "local-exec" {
    command = "sleep 120"
    # Windows has no sleep command. If the next step fails there, apply again.
    on_failure = continue
  }

  depends_on = [
    google_project_iam_member.build,
    google_project_iam_member.build_default,
    google_storage_bucket_iam_member.build,
    google_storage_bucket_iam_member.build_default,
    google_storage_bucket_iam_member.staging,
    google_storage_bucket_iam_member.staging_default,
  ]
}

# Creating a task for App Engine requires permission to read the app. Google's smallest role for that would also expose
# its services, versions and instances.
resource "google_project_iam_custom_role" "tasks" {
  count = local.is_app_engine ? 1 : 0

  project     = var.project_id
  role_id     = "${replace(var.name, "-", "_")}_tasks"
  title       = "Makes tasks for the ${var.name}"
  permissions = ["appengine.applications.get"]
}

resource "google_project_iam_member" "app_engine" {
  count = local.is_app_engine ? 1 : 0

  project = var.project_id
  role    = google_project_iam_custom_role.tasks[0].name
  member  = google_service_account.runtime.member
}

# The queues call it from inside Google's network (https://cloud.google.com/appengine/docs/standard/application-security).
resource "google_app_engine_service_network_settings" "ingress" {
  count = try(var.app_engine.internal_only, false) ? 1 : 0

  project = var.project_id
  service = google_app_engine_standard_app_version.version[0].service

  network_settings {
    ingress_traffic_allowed = "INGRESS_TRAFFIC_ALLOWED_INTERNAL_ONLY"
  }
}

resource "google_app_engine_standard_app_version" "version" {
  count = local.is_app_engine ? 1 : 0

  project         = var.project_id
  service         = var.app_engine.service
  version_id      = local.version
  runtime         = var.app_engine.runtime
  instance_class  = var.app_engine.instance_class
  service_account = google_service_account.runtime.email
  env_variables   = merge(local.allocator, local.environment)
  # Old versions are kept for rollback. They cost nothing without traffic.
  noop_on_destroy = true

  deployment {
    zip {
      source_url = "https://storage.googleapis.com/${google_storage_bucket_object.source[0].bucket}/${google_storage_bucket_object.source[0].name}"
    }
  }

  entrypoint {
    shell = "node index.js"
  }

  inbound_services = ["INBOUND_SERVICE_WARMUP"]

  automatic_scaling {
    max_concurrent_requests = 80
    # App Engine bills no idle instance beyond this number, and the free quota covers one.
    max_idle_instances = 1

    standard_scheduler_settings {
      min_instances = 0
      max_instances = var.app_engine.max_instances
    }
  }

  lifecycle {
    create_before_destroy = true

    # This is not a validation of var.app_engine. The app would then depend on the queues, which wait for the app.
    precondition {
      # App Engine says europe-west and us-central where Cloud Tasks says europe-west1 and us-central1.
      condition = !local.creates_app || alltrue([
        for queue in values(var.queues) : split("/", queue)[3] == replace(coalesce(var.app_engine.location, "none"), "/^(europe-west|us-central)$/", "$${1}1")
      ])
      error_message = "app_engine.location must be the region of the queues, because a queue can call App Engine only in its own region."
    }
  }

  depends_on = [
    google_app_engine_application.app,
    google_app_engine_standard_app_version.stub,
    terraform_data.build_grants,
    # Tasks may be waiting for it.
    google_project_iam_member.app_engine,
    google_project_iam_member.firestore,
    google_pubsub_topic_iam_member.targets,
    google_pubsub_topic_iam_member.dead_letters,
    google_cloud_tasks_queue_iam_member.enqueuer,
  ]
}

# A new version gets no traffic automatically.
resource "google_app_engine_service_split_traffic" "traffic" {
  count = local.is_app_engine ? 1 : 0

  project         = var.project_id
  service         = google_app_engine_standard_app_version.version[0].service
  migrate_traffic = false

  split {
    allocations = { (google_app_engine_standard_app_version.version[0].version_id) = 1 }
  }
}
