variable "project_id" {
  description = "The ID of the Google Cloud project."
  type        = string
}

variable "region" {
  description = "The function's region."
  type        = string

  validation {
    condition     = can(regex("^[a-z]+-[a-z]+[0-9]+$", var.region))
    error_message = "region must be a region such as europe-west1, not a zone or a multi-region."
  }
}

variable "location" {
  description = "The location of the Firestore database, such as europe-west1 or eur3. Eventarc requires the trigger to be there. It can differ from the function's region."
  type        = string
}

variable "function" {
  description = "The function to notify. Pass the `function` output of a guarantee module that has `outbox` or `saga`. One function is enough for all publishers that use the database."
  type = object({
    name = string
    uri  = string
  })
}

variable "firestore" {
  description = "The database that holds the outbox. Pass the same `firestore` value as for the function."
  type = object({
    database          = optional(string, "(default)")
    collection_prefix = optional(string, "pubsub-guarantees")
  })
  default = {}
}

variable "wait_seconds" {
  description = "How long to wait before creating the trigger. The roles of Eventarc's service agent take up to seven minutes to take effect. Set 0 if the project already uses Eventarc."
  type        = number
  default     = 420

  validation {
    condition     = var.wait_seconds >= 0 && var.wait_seconds <= 900
    error_message = "wait_seconds must be from 0 to 900."
  }
}

variable "labels" {
  description = "Labels for the trigger."
  type        = map(string)
  default     = {}
}
