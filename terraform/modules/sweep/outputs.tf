output "job" {
  description = "The Cloud Scheduler job."
  value       = google_cloud_scheduler_job.sweep
}

output "description" {
  description = "The `sweep` value for the function's entry in guarantees.json. Null unless the schedule is every minute or every N minutes."
  value = can(regex("^\\*(/[0-9]+)?( \\*){4}$", var.schedule)) ? {
    every   = "${try(regex("[0-9]+", var.schedule), 1)}m"
    job     = "projects/${var.project_id}/locations/${var.region}/jobs/${google_cloud_scheduler_job.sweep.name}"
    account = google_service_account.sweep.email
  } : null
}
