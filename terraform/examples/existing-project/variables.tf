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

variable "source_topic" {
  description = "The ID of the topic that your publishers publish to."
  type        = string
}

variable "target_topic" {
  description = "The ID of the topic that receives messages when they are due."
  type        = string
}

variable "bucket" {
  description = "The name of an existing bucket for source zips."
  type        = string
}

variable "build_service_account" {
  description = "The full name of the service account for builds (projects/P/serviceAccounts/EMAIL). If null, the project's default account is used."
  type        = string
  default     = null
}

variable "republisher_image" {
  description = "The republisher's container image."
  type        = string
}

variable "labels" {
  description = "Labels for every resource that supports them."
  type        = map(string)
  default     = {}
}
