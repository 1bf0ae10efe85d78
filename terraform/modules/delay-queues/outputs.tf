output "queues" {
  description = "The queue resources, under the keys of the input variables."
  value       = google_cloud_tasks_queue.queues
}

output "ids" {
  description = "The full names of the queues that get new tasks, by key. Pass them to the guarantee, republisher and desk modules."
  value = {
    for key, queue in google_cloud_tasks_queue.queues :
    key => "projects/${var.project_id}/locations/${queue.location}/queues/${queue.name}" if contains(keys(var.queues), key)
  }
}

output "draining_ids" {
  description = "The full names of the draining queues. Pass them to the republisher, monitoring and desk modules."
  value = {
    for key, queue in google_cloud_tasks_queue.queues :
    key => "projects/${var.project_id}/locations/${queue.location}/queues/${queue.name}" if contains(keys(var.draining_queues), key)
  }
}
