variable "project_id" {
  description = "The ID of the Google Cloud project."
  type        = string
}

variable "location" {
  description = "The region of the queues. If the republisher runs on App Engine, use the app's region (europe-west1 for an app in europe-west)."
  type        = string
}

variable "queues" {
  description = "The queues, by ID. Cloud Tasks limits `max_dispatches_per_second` to 500 per queue, so add queues if you need more."
  type = map(object({
    max_dispatches_per_second = optional(number, 500)
    max_concurrent_dispatches = optional(number, 1000)
    min_backoff_seconds       = optional(number, 1)
    max_backoff_seconds       = optional(number, 300)
    max_doublings             = optional(number, 8)
    log_sampling_ratio        = optional(number, 0.01)
  }))
  default = { delay = {} }

  validation {
    condition     = length(var.queues) >= 1
    error_message = "queues must have at least one queue."
  }

  validation {
    condition     = alltrue([for id in keys(var.queues) : can(regex("^[A-Za-z0-9-]{1,80}$", id))])
    error_message = "Each key of queues must have 1 to 80 letters, digits and hyphens."
  }

  validation {
    condition     = alltrue([for queue in values(var.queues) : queue.max_dispatches_per_second > 0 && queue.max_dispatches_per_second <= 500])
    error_message = "max_dispatches_per_second must be above 0 and at most 500, which is the Cloud Tasks limit for one queue. Add queues if you need more."
  }

  validation {
    condition     = alltrue([for queue in values(var.queues) : queue.min_backoff_seconds > 0 && queue.min_backoff_seconds <= queue.max_backoff_seconds])
    error_message = "min_backoff_seconds must be above 0 and at most max_backoff_seconds."
  }
}

variable "draining_queues" {
  description = "Queues that get no new tasks, but whose remaining tasks are still delivered. To remove a queue, move its entry here from `queues` and wait until it is empty (up to 31 days)."
  type = map(object({
    max_dispatches_per_second = optional(number, 500)
    max_concurrent_dispatches = optional(number, 1000)
    min_backoff_seconds       = optional(number, 1)
    max_backoff_seconds       = optional(number, 300)
    max_doublings             = optional(number, 8)
    log_sampling_ratio        = optional(number, 0.01)
  }))
  default = {}

  validation {
    condition     = length(setintersection(keys(var.draining_queues), keys(var.queues))) == 0
    error_message = "The same key is in both queues and draining_queues. Remove it from one of them."
  }
}

variable "name_suffix" {
  description = "A suffix for every queue ID, useful because Google blocks the name of a deleted queue for several days. Set it before the first apply. Changing it would delete the queues and their tasks, so Terraform rejects that."
  type        = string
  default     = ""

  validation {
    condition     = can(regex("^[A-Za-z0-9-]{0,19}$", var.name_suffix))
    error_message = "name_suffix must have at most 19 letters, digits and hyphens."
  }
}
