output "environment" {
  description = "The environment variables that `guarantees()` reads. Set them on the service that runs your code."
  value = {
    GOOGLE_CLOUD_PROJECT = local.project
    PUBSUB_GUARANTEES    = jsonencode(local.app_settings)
  }
}

output "secrets" {
  description = "The IDs of the secrets to mount on the service that runs your code, keyed by environment variable or file path."
  value       = local.app_secrets
}

output "service_account" {
  description = "The email address of the service account to run your code as."
  value       = local.app_email
}

output "desk" {
  description = "The text of guarantees.json, which Desk's commands read."
  value       = jsonencode(local.description)
}
