# An App Engine app must have a `default` service before it can have another. A new app gets this stub, so that the
# republisher can have its own service. In `default`, a site that the user deploys later would receive the tasks, and
# any 2xx response would lose a message.

locals {
  has_stub = local.creates_app ? var.app_engine.service != "default" : false

  stub_files = {
    "package.json" = jsonencode({ name = "stub", private = true })
    "index.js"     = "require('node:http').createServer((_, response) => response.writeHead(503).end()).listen(process.env.PORT);\n"
  }
}

resource "google_storage_bucket_object" "stub" {
  for_each = local.has_stub ? local.stub_files : {}

  bucket  = var.app_engine.bucket
  name    = "${var.name}/stub/${each.key}"
  content = each.value
}

# App Engine gives traffic only to the first version of a service. Never add a traffic split for `default`.
resource "google_app_engine_standard_app_version" "stub" {
  count = local.has_stub ? 1 : 0

  project         = var.project_id
  service         = "default"
  version_id      = "pubsub-guarantees-stub"
  runtime         = var.app_engine.runtime
  service_account = google_service_account.runtime.email
  env_variables   = { PUBSUB_GUARANTEES_STUB = "1" }
  # App Engine cannot delete the default service or its last version.
  noop_on_destroy = true

  deployment {
    dynamic "files" {
      for_each = google_storage_bucket_object.stub

      content {
        name       = files.key
        source_url = "https://storage.googleapis.com/${files.value.bucket}/${files.value.name}"
      }
    }
  }

  entrypoint {
    shell = "node index.js"
  }

  automatic_scaling {
    standard_scheduler_settings {
      max_instances = 1
    }
  }

  # The service belongs to the user, so only another app gets another deployment.
  lifecycle {
    ignore_changes       = all
    replace_triggered_by = [google_app_engine_application.app[0].id]
  }

  depends_on = [google_app_engine_application.app, terraform_data.build_grants]
}
