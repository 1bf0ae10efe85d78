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
  description = "The full name of a Cloud KMS key for topics, the instance and its secrets. If null, Google manages the key."
  type        = string
  default     = null
}

variable "network" {
  description = "The names of a network in the project and of a subnetwork (/26 or larger) in the region."
  type = object({
    network    = optional(string, "default")
    subnetwork = optional(string, "default")
  })
  default = {}
}

variable "create_peering" {
  description = "Whether to set up private services access for the network, with a /20 range that Google picks. Set false if the network already has it."
  type        = bool
  default     = true
}

variable "iam_authentication" {
  description = "Whether each function logs in as its own service account. If false, all functions log in as the user `functions` with `password`."
  type        = bool
  default     = true
}

variable "password" {
  description = "The password of the user `functions`, if `iam_authentication` is false. Terraform stores it in its state."
  type        = string
  default     = null
  sensitive   = true
}
