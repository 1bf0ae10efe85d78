output "environment" {
  description = "The environment variables that `guarantees()` reads. Set them on the service that runs your code."
  value = {
    GOOGLE_CLOUD_PROJECT = local.project
    PUBSUB_GUARANTEES = jsonencode(merge(
      {
        version   = 1
        project   = local.project
        firestore = { database = module.store.firestore.database, prefix = module.store.firestore.collection_prefix }
        subscribers = {
          for name, subscriber in module.subscribers : name => merge(local.subscribers[name], {
            subscription       = subscriber.names.subscription
            deadLetterTopic    = subscriber.names.dead_letter_topic
            returnTopic        = subscriber.names.return_topic
            returnSubscription = subscriber.names.return_subscription
          })
        }
      },
      {
        for target in module.republisher[*].target : "delay" => {
          queues      = values(module.queues[0].ids)
          republisher = local.on_cloud_run ? { url = target.url, serviceAccount = target.caller.email } : { service = target.app_engine_service }
        }
      },
    ))
  }
}

output "service_account" {
  description = "E-mail address of the account to run your code as."
  value       = local.app_email
}

output "desk" {
  description = "The text of guarantees.json, which Desk's commands read."
  value       = local.description
}
