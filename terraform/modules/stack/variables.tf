variable "config" {
  description = "The topology: `yamldecode(file(\"pubsub-guarantees.yaml\"))`. It must set `project` and `region`."
  type        = any
}

variable "project_number" {
  description = "Number of the project: `gcloud projects describe PROJECT --format='value(projectNumber)'`."
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^[0-9]+$", var.project_number))
    error_message = "project_number must be a number such as 123456789012, not the ID of the project."
  }
}

variable "packages" {
  description = "The folder with `functions.zip` and `republisher.zip`. Null means DIR of `pubsub-guarantees package --out DIR`, two levels above this module."
  type        = string
  default     = null
}

variable "labels" {
  description = "Labels for every resource that supports them."
  type        = map(string)
  default     = {}
}

variable "kms_key" {
  description = "Full name of the Cloud KMS key for topics and a new database. Null uses Google's key."
  type        = string
  default     = null
}

variable "storage_regions" {
  description = "Regions that may store messages. Empty follows the organisation's policy."
  type        = set(string)
  default     = []
}

variable "worker_pool" {
  description = "Full name of a private Cloud Build pool for building the functions. Null uses Google's pool."
  type        = string
  default     = null
}
