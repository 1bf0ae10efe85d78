variable "project_id" {
  description = "The ID of the Google Cloud project."
  type        = string
}

variable "location" {
  description = "The location of the source bucket, such as europe-west1 or EU."
  type        = string
}

variable "services" {
  description = "Additional APIs to enable. Redis needs redis.googleapis.com and secretmanager.googleapis.com. App Engine needs appengine.googleapis.com."
  type        = set(string)
  default     = []
}

variable "bucket_name" {
  description = "The name of the source bucket. If null, it is PROJECT-pubsub-guarantees-sources."
  type        = string
  default     = null
}

variable "build_account_id" {
  description = "The ID of the service account that Cloud Build uses."
  type        = string
  default     = "guarantees-build"
}

variable "labels" {
  description = "Labels for every resource that supports them."
  type        = map(string)
  default     = {}
}
