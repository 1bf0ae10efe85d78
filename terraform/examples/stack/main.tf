module "guarantees" {
  source = "../../modules/stack"

  config         = yamldecode(file("${path.module}/pubsub-guarantees.yaml"))
  project_number = var.project_number
  packages       = var.packages
  labels         = var.labels
}
