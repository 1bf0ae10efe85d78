output "queue" {
  description = "The Cloud Tasks queue."
  value       = google_cloud_tasks_queue.queue
}

output "id" {
  description = "The queue's full name. Pass it as `wake_queue` to the guarantee module."
  value       = "projects/${var.project_id}/locations/${google_cloud_tasks_queue.queue.location}/queues/${google_cloud_tasks_queue.queue.name}"
}
