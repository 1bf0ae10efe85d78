output "images" {
  description = "The image for each archive, tagged with the archive's SHA-256 hash. The names are known in the plan, and resources that use them wait for the builds."
  value       = local.images

  depends_on = [terraform_data.build]
}
