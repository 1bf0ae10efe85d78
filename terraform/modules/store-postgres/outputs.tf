output "address" {
  description = "The instance's private IP address."
  value       = google_sql_database_instance.claims.private_ip_address
}

output "postgres" {
  description = "The connection settings. Pass them as `postgres` to the guarantee module. Resources that use this output wait until the secrets have values."
  value = {
    iam             = var.iam_authentication ? { instance = google_sql_database_instance.claims.name, endpoint = local.endpoint } : null
    url_secret      = var.iam_authentication ? null : google_secret_manager_secret.secrets["url"].secret_id
    ca_secret       = google_secret_manager_secret.secrets["ca"].secret_id
    max_connections = var.max_connections
  }

  depends_on = [google_secret_manager_secret_version.ca, google_secret_manager_secret_version.url]
}
