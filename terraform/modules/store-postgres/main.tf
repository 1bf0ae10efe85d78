# Cloud SQL for PostgreSQL as a claim store. It has only a private address, uses TLS with its own certificate authority,
# and uses IAM login unless a password is set.

locals {
  # The guarantee module mounts the certificate at this path. The certificate does not name the instance's address, but
  # its authority signs only for this instance, so verify-ca identifies the server.
  endpoint = "${google_sql_database_instance.claims.private_ip_address}:5432/${google_sql_database.claims.name}?uselibpqcompat=true&sslmode=verify-ca&sslrootcert=/etc/postgres/ca.pem"

  flags = merge(
    {
      "cloudsql.iam_authentication" = var.iam_authentication ? "on" : "off"
      max_connections               = tostring(var.max_connections)
    },
    var.logical_decoding ? { "cloudsql.logical_decoding" = "on" } : {},
  )
}

# --- Private services access. A network has one such connection for all Google services.

resource "google_compute_global_address" "peering" {
  count = var.create_peering ? 1 : 0

  project       = split("/", var.network)[1]
  labels        = var.labels
  name          = "${var.name}-peering"
  network       = var.network
  purpose       = "VPC_PEERING"
  address_type  = "INTERNAL"
  prefix_length = 20
}

resource "google_service_networking_connection" "peering" {
  count = var.create_peering ? 1 : 0

  network                 = var.network
  service                 = "servicenetworking.googleapis.com"
  reserved_peering_ranges = [google_compute_global_address.peering[0].name]
  # Other instances may use this connection.
  deletion_policy = "ABANDON"
}

# --- the instance

resource "google_sql_database_instance" "claims" {
  project             = var.project_id
  region              = var.region
  name                = var.name
  database_version    = var.postgres_version
  encryption_key_name = var.kms_key
  deletion_protection = var.deletion_protection

  settings {
    # From Postgres 16 on the default is Enterprise Plus, which refuses db-custom tiers.
    edition                     = startswith(var.tier, "db-perf-optimized-") ? "ENTERPRISE_PLUS" : "ENTERPRISE"
    tier                        = var.tier
    availability_type           = var.high_availability ? "REGIONAL" : "ZONAL"
    disk_autoresize             = true
    deletion_protection_enabled = var.deletion_protection
    user_labels                 = var.labels

    ip_configuration {
      ipv4_enabled    = false
      private_network = var.network
      ssl_mode        = "ENCRYPTED_ONLY"
      server_ca_mode  = "GOOGLE_MANAGED_INTERNAL_CA"
    }

    backup_configuration {
      enabled                        = true
      location                       = var.region
      point_in_time_recovery_enabled = true
    }

    dynamic "database_flags" {
      for_each = local.flags

      content {
        name  = database_flags.key
        value = database_flags.value
      }
    }
  }

  depends_on = [google_service_networking_connection.peering]
}

resource "google_sql_database" "claims" {
  project  = var.project_id
  instance = google_sql_database_instance.claims.name
  name     = "guarantees"
  # Otherwise a destroy would drop the claims first, and only then stop at the instance's protection.
  deletion_policy = "ABANDON"
}

resource "google_sql_user" "functions" {
  count = var.iam_authentication ? 0 : 1

  project  = var.project_id
  instance = google_sql_database_instance.claims.name
  name     = "functions"
  password = var.password
  # Postgres refuses to drop a role that has privileges.
  deletion_policy = "ABANDON"
}

# --- Secrets for the functions. The certificate is not secret, but Secret Manager is the way to mount a file.

resource "google_secret_manager_secret" "secrets" {
  for_each = toset(var.iam_authentication ? ["ca"] : ["ca", "url"])

  project   = var.project_id
  labels    = var.labels
  secret_id = "${var.name}-postgres-${each.key}"

  replication {
    user_managed {
      replicas {
        location = var.region

        dynamic "customer_managed_encryption" {
          for_each = var.kms_key == null ? [] : [var.kms_key]

          content {
            kms_key_name = customer_managed_encryption.value
          }
        }
      }
    }
  }
}

resource "google_secret_manager_secret_version" "ca" {
  secret      = google_secret_manager_secret.secrets["ca"].id
  secret_data = join("\n", compact([google_sql_database_instance.claims.server_ca_cert[0].cert, var.next_ca_certificate]))

  # Functions read the latest version: the old one stays until there is a new one.
  lifecycle {
    create_before_destroy = true
  }
}

resource "google_secret_manager_secret_version" "url" {
  count = var.iam_authentication ? 0 : 1

  secret = google_secret_manager_secret.secrets["url"].id
  # urlencode writes a space as "+", which means a space only in a query string.
  secret_data = "postgresql://${google_sql_user.functions[0].name}:${replace(urlencode(var.password), "+", "%20")}@${local.endpoint}"

  lifecycle {
    create_before_destroy = true
  }
}
