output "address" {
  description = "The instance's private IP address, for `claims migrate`."
  value       = module.store.address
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
