variable "project_id" {
  description = "The ID of the Google Cloud project."
  type        = string
}

variable "database" {
  description = "The database ID. A dedicated database keeps the toolkit's data separate from your own security rules and backups."
  type        = string
  default     = "pubsub-guarantees"

  validation {
    condition     = can(regex("^(\\(default\\)|[a-z][a-z0-9-]{2,61}[a-z0-9])$", var.database))
    error_message = "database must be (default), or 4 to 63 lowercase letters, digits and hyphens that start with a letter."
  }
}

variable "create_database" {
  description = "Whether to create the database. An existing database must use Native mode and the Standard edition."
  type        = bool
  default     = true

  validation {
    condition     = !var.create_database || var.location != null
    error_message = "location is required if create_database is true. Use a location such as europe-west1 or eur3."
  }
}

variable "location" {
  description = "The location of a new database. Choose one near the functions, because you cannot change it later."
  type        = string
  default     = null
}

variable "delete_protection" {
  description = "Whether to protect a new database from deletion."
  type        = bool
  default     = true
}

variable "point_in_time_recovery" {
  description = "Whether to enable point-in-time recovery for the created database. It keeps seven days of history and costs extra."
  type        = bool
  default     = false
}

variable "collection_prefix" {
  description = "The prefix of every collection name. The functions get it as COLLECTION_PREFIX."
  type        = string
  default     = "pubsub-guarantees"

  validation {
    condition     = can(regex("^[A-Za-z][A-Za-z0-9-]{0,99}$", var.collection_prefix))
    error_message = "collection_prefix must have at most 100 letters, digits and hyphens, and start with a letter."
  }
}

variable "kms_key" {
  description = "The full name of a Cloud KMS key for a new database, in the same location. You cannot change it later. Firestore's service agent must be allowed to use it. If null, Google manages the key."
  type        = string
  default     = null

  validation {
    condition     = var.kms_key == null ? true : can(regex("^projects/[^/]+/locations/[^/]+/keyRings/[^/]+/cryptoKeys/[^/]+$", var.kms_key))
    error_message = "kms_key must be a full name such as projects/P/locations/L/keyRings/R/cryptoKeys/K."
  }
}
