variable "config" {
  description = "The decoded pubsub-guarantees.yaml."
  type        = any
}
