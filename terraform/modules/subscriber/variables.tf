variable "project_id" {
  description = "The project. The topic is in it too."
  type        = string
}

variable "project_number" {
  description = "Number of the project, which is part of the name of Pub/Sub's service agent."
  type        = string
}

variable "name" {
  description = "Name of the subscriber and of its subscription."
  type        = string
}

variable "topic" {
  description = "ID of the topic to subscribe to."
  type        = string
}

variable "return_topic" {
  description = "ID of a topic that no other subscriber reads, where delayed messages come back."
  type        = string
}

variable "service_account" {
  description = "E-mail address of the account that your code runs as."
  type        = string
}

variable "labels" {
  description = "Labels for the topics and subscriptions."
  type        = map(string)
  default     = {}
}

variable "kms_key" {
  description = "Full name of the Cloud KMS key for the dead-letter topic. Null uses Google's key."
  type        = string
  default     = null
}

variable "storage_regions" {
  description = "Regions that may store messages. Empty follows the organisation's policy."
  type        = set(string)
  default     = []
}
