output "publish_to" {
  description = "The topic to publish to."
  value       = google_pubsub_topic.topics["orders"].id
}

output "subscribe_to" {
  description = "The topic that receives the deduplicated messages."
  value       = google_pubsub_topic.topics["orders-unique"].id
}

output "desk" {
  description = "The contents of guarantees.json, which Desk's commands read. Save it with `terraform output -raw desk >guarantees.json`."
  value = jsonencode({
    version       = 1
    project       = var.project_id
    projectNumber = var.project_number
    functions     = [module.orders_once.description]
  })
}
