output "instance" {
  description = "The Redis instance, including its password."
  value       = google_redis_instance.claims
  sensitive   = true
}

output "secrets" {
  description = "The instance's region, and the IDs of the secrets with its URL and certificates. Pass it as `redis` to the guarantee module. Resources that use this output wait until the secrets have values."
  value = {
    url_secret = google_secret_manager_secret.url.secret_id
    ca_secret  = google_secret_manager_secret.ca.secret_id
    region     = var.region
  }

  depends_on = [google_secret_manager_secret_version.url, google_secret_manager_secret_version.ca]
}
