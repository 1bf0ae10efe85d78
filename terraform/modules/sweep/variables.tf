variable "project_id" {
  description = "The ID of the Google Cloud project."
  type        = string
}

variable "region" {
  description = "The region of the function and the job."
  type        = string

  validation {
    condition     = can(regex("^[a-z]+-[a-z]+[0-9]+$", var.region))
    error_message = "region must be a region such as europe-west1, not a zone or a multi-region."
  }
}

variable "function" {
  description = "The function to call. Pass the `function` output of the guarantee module."
  type = object({
    name                    = string
    uri                     = string
    handler_timeout_seconds = optional(number, 60)
  })
}

variable "schedule" {
  description = "The schedule, as a cron expression. Work that depends on a sweep can be delayed by up to this interval."
  type        = string
  default     = "* * * * *"
}

variable "attempt_deadline_seconds" {
  description = "How long Cloud Scheduler waits for a sweep. The function ends each sweep after its HANDLER_TIMEOUT."
  type        = number
  default     = 180

  validation {
    condition     = var.attempt_deadline_seconds >= 15 && var.attempt_deadline_seconds <= 1800
    error_message = "attempt_deadline_seconds must be from 15 to 1800, which is the range that Cloud Scheduler accepts."
  }

  validation {
    condition     = var.attempt_deadline_seconds > var.function.handler_timeout_seconds
    error_message = "attempt_deadline_seconds must be above function.handler_timeout_seconds. Otherwise a running sweep would count as failed and could overlap with the next one."
  }
}
