output "trigger" {
  description = "The Eventarc trigger."
  value       = google_eventarc_trigger.outbox
}
