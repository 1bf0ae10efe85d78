output "dead_letters" {
  description = "The subscriptions that keep the dead letters."
  value = [
    module.later.dead_letter_subscription.name,
    module.republisher.dead_letter_subscription.name,
  ]
}

output "desk" {
  description = "The contents of guarantees.json, which Desk's commands read. Save it with `terraform output -raw desk >guarantees.json`."
  value = jsonencode({
    version       = 1
    project       = var.project_id
    projectNumber = var.project_number
    republisher   = module.republisher.description
    functions     = [merge(module.later.description, { sweep = module.sweep.description })]
  })
}
