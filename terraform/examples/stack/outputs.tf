output "environment" {
  description = "The environment variables for your code."
  value       = module.guarantees.environment
}

output "service_account" {
  description = "The account to run your code as."
  value       = module.guarantees.service_account
}

output "desk" {
  description = "The text of guarantees.json, which Desk's commands read."
  value       = module.guarantees.desk
}
