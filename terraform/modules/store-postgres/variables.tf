variable "project_id" {
  description = "The ID of the Google Cloud project."
  type        = string
}

variable "region" {
  description = "The instance's region. Use the functions' region."
  type        = string
}

variable "name" {
  description = "The instance's name, which is also the prefix of its secrets."
  type        = string
  default     = "guarantees"

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{0,38}[a-z0-9]$", var.name))
    error_message = "name must have 2 to 40 lowercase letters, digits and hyphens, and start with a letter."
  }
}

variable "network" {
  description = "The full name of the VPC network that connects to the instance (projects/P/global/networks/N)."
  type        = string

  validation {
    condition     = can(regex("^projects/[^/]+/global/networks/[^/]+$", var.network))
    error_message = "network must be a full name such as projects/P/global/networks/N."
  }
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

  validation {
    condition     = var.iam_authentication == (var.password == null || var.password == "")
    error_message = "password is required if iam_authentication is false, and must be null otherwise."
  }
}

variable "postgres_version" {
  description = "The Postgres version: POSTGRES_13 or later."
  type        = string
  default     = "POSTGRES_17"

  validation {
    condition     = can(regex("^POSTGRES_(1[3-9]|[2-9][0-9])$", var.postgres_version))
    error_message = "postgres_version must be POSTGRES_13 or later."
  }
}

variable "tier" {
  description = "The machine type: db-custom-CPUS-MIB, or db-perf-optimized-N-CPUS for the Enterprise Plus edition."
  type        = string
  default     = "db-custom-2-7680"
}

variable "max_connections" {
  description = "The maximum number of connections that the server accepts. Changing it restarts the instance."
  type        = number
  default     = 400
}

variable "logical_decoding" {
  description = "Whether to set `cloudsql.logical_decoding`, which an outbox relay needs for `--tail`. Changing it restarts the instance."
  type        = bool
  default     = false
}

variable "high_availability" {
  description = "Whether to run a standby in another zone, which doubles the price. Without a standby, messages wait during a zone outage."
  type        = bool
  default     = true
}

variable "next_ca_certificate" {
  description = "The PEM certificate of the instance's next certificate authority. Set it during a rotation, so that functions trust both authorities."
  type        = string
  default     = null
}

variable "deletion_protection" {
  description = "Whether to protect the instance from deletion, in both Terraform and Cloud SQL."
  type        = bool
  default     = true
}

variable "labels" {
  description = "Labels for every resource that supports them."
  type        = map(string)
  default     = {}
}

variable "kms_key" {
  description = "The full name of a Cloud KMS key for the instance and its secrets, in the same region. The service agents of Cloud SQL and Secret Manager must be allowed to use it. If null, Google manages the key."
  type        = string
  default     = null

  validation {
    condition     = var.kms_key == null ? true : can(regex("^projects/[^/]+/locations/[^/]+/keyRings/[^/]+/cryptoKeys/[^/]+$", var.kms_key))
    error_message = "kms_key must be a full name such as projects/P/locations/L/keyRings/R/cryptoKeys/K."
  }
}
