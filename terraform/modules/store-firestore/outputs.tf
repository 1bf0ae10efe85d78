output "database" {
  description = "The new database, or null if you use an existing one."
  value       = one(google_firestore_database.database)
}

output "firestore" {
  description = "The database name and collection prefix. Pass it as `firestore` to the guarantee and republisher modules."
  value = {
    database          = local.database
    collection_prefix = var.collection_prefix
  }
}
