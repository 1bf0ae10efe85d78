output "urls" {
  description = "The URLs of the web pages, under the keys `view` and `operate`."
  value       = { for mode, service in google_cloud_run_v2_service.web : mode => service.uri }
}

output "worker" {
  description = "The worker function and its subscriptions. Pass it as `desk` to the monitoring module."
  value = {
    function      = google_cloudfunctions2_function.worker.name
    subscriptions = [for subscription in google_pubsub_subscription.store : subscription.name]
  }
}

output "sweep" {
  description = "The name of the Cloud Scheduler job that continues bulk changes. Add it to `sweeps` in the monitoring module."
  value       = module.sweep.job.name
}
