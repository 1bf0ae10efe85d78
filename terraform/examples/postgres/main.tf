# One dedup function that keeps its claims in Cloud SQL and needs no Firestore database.

provider "google" {
  project = var.project_id
  region  = var.region
}

module "project" {
  source = "../../modules/project"

  project_id = var.project_id
  labels     = var.labels
  location   = var.region
  services   = [for api in ["compute", "secretmanager", "servicenetworking", "sqladmin"] : "${api}.googleapis.com"]
}

module "store" {
  source = "../../modules/store-postgres"

  project_id         = var.project_id
  labels             = var.labels
  kms_key            = var.kms_key
  region             = var.region
  network            = "projects/${var.project_id}/global/networks/${var.network.network}"
  create_peering     = var.create_peering
  iam_authentication = var.iam_authentication
  password           = var.password

  depends_on = [module.project]
}

resource "google_pubsub_topic" "topics" {
  for_each = toset(["orders", "orders-unique"])

  project      = var.project_id
  labels       = var.labels
  name         = each.value
  kms_key_name = var.kms_key

  depends_on = [module.project]
}

module "orders_once" {
  source = "../../modules/guarantee"

  project_id            = var.project_id
  kms_key               = var.kms_key
  labels                = var.labels
  project_number        = var.project_number
  region                = var.region
  name                  = "orders-once"
  function              = "dedup"
  source_topic          = google_pubsub_topic.topics["orders"].name
  target_topic          = google_pubsub_topic.topics["orders-unique"].name
  postgres              = module.store.postgres
  network               = var.network
  build_service_account = module.project.build_account
  bundle = {
    bucket = module.project.bucket.name
    zip    = "${var.packages}/functions.zip"
  }

  depends_on = [module.project]
}
