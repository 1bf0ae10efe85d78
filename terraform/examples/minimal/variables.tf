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

variable "labels" {
  description = "Labels for every resource that supports them."
  type        = map(string)
  default     = {}
}

variable "kms_key" {
  description = "The full name of a Cloud KMS key for topics and Firestore. If null, Google manages the key."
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
