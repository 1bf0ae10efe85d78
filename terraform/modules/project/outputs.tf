output "bucket" {
  description = "The bucket for source zips."
  value       = google_storage_bucket.sources
}

output "build_account" {
  description = "The service account for builds. Pass it as `build_service_account` to the guarantee module. Resources that use this output wait for the account's roles."
  value       = google_service_account.build.name

  depends_on = [terraform_data.build_grants]
}

output "services" {
  description = "The enabled APIs. Resources that use this output wait until the APIs are ready."
  value       = [for service in google_project_service.services : service.service]

  depends_on = [terraform_data.services]
}
