# `stores.postgres.migrate`: a Cloud Run job that runs once for each new image, before any service gets a new revision.
# It runs as the account of app.tf, which can already read the database's URL.

locals {
  migration_count = local.config.postgres.migrates ? 1 : 0
}

# A new grant typically takes effect within two minutes. The image is built meanwhile.
resource "terraform_data" "migration_grants" {
  count = local.migration_count

  triggers_replace = [local.app_email, local.app_secrets["DATABASE_URL"], local.config.postgres.instance]

  provisioner "local-exec" {
    command = "sleep 120"
    # Windows has no sleep command. If the next step fails there, apply again.
    on_failure = continue
  }

  depends_on = [google_secret_manager_secret_iam_member.app, google_project_iam_member.cloud_sql]
}

resource "google_cloud_run_v2_job" "migration" {
  count = local.migration_count

  project             = local.project
  location            = local.region
  name                = "pubsub-guarantees-migrate${local.suffix}"
  labels              = local.labels
  deletion_protection = false

  template {
    template {
      service_account = local.app_email
      timeout         = "3600s"
      # A failed migration may be half applied, so only a new deployment repeats it.
      max_retries = 0

      containers {
        image   = module.build[0].pinned_images["services"]
        command = ["/cnb/process/pubsub_guarantees_migrate"]

        resources {
          limits = { cpu = "1", memory = "1Gi" }
        }

        env {
          name = "DATABASE_URL"

          value_source {
            secret_key_ref {
              secret  = local.app_secrets["DATABASE_URL"]
              version = "latest"
            }
          }
        }

        dynamic "volume_mounts" {
          for_each = local.creates.postgres ? ["/etc/postgres"] : local.config.postgres.instance == null ? [] : ["/cloudsql"]

          content {
            name       = basename(volume_mounts.value)
            mount_path = volume_mounts.value
          }
        }
      }

      dynamic "volumes" {
        for_each = module.created_postgres[*].postgres.ca_secret

        content {
          name = "postgres"

          secret {
            secret = volumes.value

            items {
              version = "latest"
              path    = "ca.pem"
            }
          }
        }
      }

      dynamic "volumes" {
        for_each = local.config.postgres.instance[*]

        content {
          name = "cloudsql"

          cloud_sql_instance {
            instances = [volumes.value]
          }
        }
      }

      dynamic "vpc_access" {
        for_each = local.network[*]

        content {
          egress = "PRIVATE_RANGES_ONLY"

          network_interfaces {
            network    = vpc_access.value.network
            subnetwork = vpc_access.value.subnetwork
          }
        }
      }
    }
  }

  depends_on = [terraform_data.migration_grants]
}

# If the script fails, Terraform marks this resource as tainted, so the next apply runs the job again. The job's own
# `run_execution_token` would stay set after a failure, and the next plan would skip the migration.
resource "terraform_data" "migration" {
  count = local.migration_count

  triggers_replace = [module.build[0].pinned_images["services"], terraform_data.migration_grants[0].id, module.created_postgres[*].address]

  provisioner "local-exec" {
    interpreter = ["node"]
    command     = local.step_script
    environment = {
      STEP = jsonencode({ kind = "migration", project = local.project, region = local.region, job = google_cloud_run_v2_job.migration[0].name })
    }
  }
}
