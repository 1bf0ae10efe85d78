output "topics" {
  description = "The source and target topics of each function."
  value       = local.functions
}

output "dead_letters" {
  description = "The subscriptions that keep the dead letters."
  value       = { for name, guarantee in module.guarantees : name => guarantee.dead_letter_subscription.name }
}

output "desk" {
  description = "The contents of guarantees.json, which Desk's commands read. Save it with `terraform output -raw desk >guarantees.json`."
  value       = local.description
}

output "desk_urls" {
  description = "The URLs of Desk's web pages, under the keys `view` and `operate`. Null if Desk is not deployed."
  value       = one(module.desk[*].urls)
}
