variable "project_number" {
  description = "The project number, from `gcloud projects describe PROJECT --format='value(projectNumber)'`."
  type        = string
}

variable "packages" {
  description = "The folder that `pubsub-guarantees package` wrote for this example's config file."
  type        = string
  default     = "../../../build"
}

variable "labels" {
  description = "Labels for every resource that supports them."
  type        = map(string)
  default     = {}
}
