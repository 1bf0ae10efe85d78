variable "project_id" {
  description = "The ID of the Google Cloud project."
  type        = string
}

variable "project_number" {
  description = "The project number, from `gcloud projects describe PROJECT --format='value(projectNumber)'`. It is a variable because Terraform would replace the grants that contain it whenever a plan defers the lookup."
  type        = string

  validation {
    condition     = can(regex("^[0-9]+$", var.project_number))
    error_message = "project_number must be a number such as 123456789012, not the project ID."
  }
}

variable "region" {
  description = "The region for all resources."
  type        = string
  default     = "europe-west1"
}

variable "packages" {
  description = "The folder that `npm run package` writes to."
  type        = string
  default     = "../../../build"
}

variable "app_engine_location" {
  description = "The location of a new App Engine app. You can never delete or move the app. Use null if the project already has an app in the queues' region."
  type        = string
  default     = null
}

variable "app_engine_service" {
  description = "The republisher's App Engine service. Use `republisher`, unless an existing app has no service yet and needs `default`. Don't change it later, because waiting tasks still call the old service."
  type        = string
}

variable "queues" {
  description = "The IDs of the Cloud Tasks queues for delayed messages."
  type        = set(string)
  default     = ["delay-a", "delay-b"]
}

variable "draining_queues" {
  description = "The IDs of queues that get no new tasks, but whose remaining tasks are still delivered."
  type        = set(string)
  default     = []
}

variable "notification_channels" {
  description = "The full names of the notification channels for alerts."
  type        = list(string)
  default     = []
}

variable "outbox" {
  description = "The functions that also publish pending outbox rows, each with the IDs of the topics that it may publish them to."
  type        = map(set(string))
  default     = {}
}

variable "saga" {
  description = "Deploys a saga function. Set its topic ID, the topic IDs of all steps, and the definitions file that `npm run package -- --sagas FILE` adds to the zip."
  type = object({
    topic  = optional(string, "saga")
    topics = set(string)
    module = optional(string, "sagas.js")
  })
  default = null
}

variable "outbox_triggers" {
  description = "The functions that Eventarc notifies of each new outbox row. Use names from `outbox`, or `order-sagas`. One function is enough."
  type        = set(string)
  default     = []

  validation {
    condition     = length(setsubtract(var.outbox_triggers, concat(keys(var.outbox), var.saga == null ? [] : ["order-sagas"]))) == 0
    error_message = "Each name in outbox_triggers must be a key of outbox, or order-sagas if saga is set."
  }
}

variable "jobs" {
  description = "Adds alerts for job workers that export metrics. See `jobs` in the monitoring module."
  type = object({
    metric_domain   = optional(string)
    backlog         = optional(number)
    pick_up_seconds = optional(number)
  })
  default = null
}

variable "desk" {
  description = "Deploys Desk, the operator console. `{}` stores dead letters and gives each function a return topic. Add `web`, as in the desk module, for the web pages."
  type = object({
    web = optional(any)
  })
  default = null
}

variable "redis_network" {
  description = "A network and a subnetwork in the region. If set, the dedup function keeps its claims in Redis."
  type = object({
    network    = string
    subnetwork = string
  })
  default = null
}

variable "labels" {
  description = "Labels for every resource that supports them."
  type        = map(string)
  default     = {}
}

variable "kms_key" {
  description = "The full name of a Cloud KMS key for topics, Firestore, Redis and secrets. If null, Google manages the key."
  type        = string
  default     = null

  validation {
    condition     = var.kms_key == null ? true : can(regex("^projects/[^/]+/locations/[^/]+/keyRings/[^/]+/cryptoKeys/[^/]+$", var.kms_key))
    error_message = "kms_key must be a full name such as projects/P/locations/L/keyRings/R/cryptoKeys/K."
  }
}

variable "storage_regions" {
  description = "The regions in which Pub/Sub may store messages. If empty, the organization's policy applies."
  type        = set(string)
  default     = []
}

variable "worker_pool" {
  description = "The full name of a private Cloud Build pool for building the functions. If null, Google's default pool is used."
  type        = string
  default     = null
}
