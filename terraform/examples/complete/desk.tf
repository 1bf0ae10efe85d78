# Builds guarantees.json for this deployment, and optionally deploys Desk.

locals {
  description = jsonencode({
    version       = 1
    project       = var.project_id
    projectNumber = var.project_number
    republisher   = module.republisher.description
    functions = [
      for name, guarantee in module.guarantees :
      merge(guarantee.description, { sweep = contains(keys(module.sweeps), name) ? module.sweeps[name].description : null })
    ]
  })

  # A splat would depend on the whole module, which is a cycle.
  desk_push = var.desk == null ? null : module.desk[0].push

  scheduling_functions = [for name, function in local.functions : name if var.desk != null && contains(["delay", "pipeline"], function.function)]
}

module "desk" {
  source = "../../modules/desk"
  count  = var.desk == null ? 0 : 1

  project_id            = var.project_id
  project_number        = var.project_number
  region                = var.region
  labels                = var.labels
  worker_pool           = var.worker_pool
  description           = local.description
  web                   = var.desk.web
  queues                = merge(module.queues.ids, module.queues.draining_ids)
  firestore             = module.store.firestore
  claims                = one([for redis in module.redis : merge(redis.secrets, { store = "redis" })])
  network               = var.redis_network
  topics                = setunion([for guarantee in module.guarantees : guarantee.topics]...)
  build_service_account = module.project.build_account
  bundle = {
    bucket = module.project.bucket.name
    zip    = "${var.packages}/functions.zip"
  }

  depends_on = [module.project]
}

# Pushes each change of a schedule to Desk's worker, so that a canceled reminder stays canceled while its function is down.
resource "google_pubsub_subscription" "schedule_changes" {
  for_each = toset(local.scheduling_functions)

  project                    = var.project_id
  name                       = "${each.key}-schedule-changes"
  topic                      = module.guarantees[each.key].subscription.topic
  labels                     = var.labels
  filter                     = "attributes:scheduleKey"
  ack_deadline_seconds       = 90
  message_retention_duration = "604800s"

  push_config {
    push_endpoint = "${local.desk_push.url}/${each.key}"

    oidc_token {
      service_account_email = local.desk_push.service_account
      audience              = local.desk_push.url
    }
  }

  retry_policy {
    minimum_backoff = "10s"
    maximum_backoff = "10s"
  }

  expiration_policy {
    ttl = ""
  }

  # The worker must be up to date first, and must get no change that the function does not get.
  depends_on = [module.desk, module.guarantees]
}
