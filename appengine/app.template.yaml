# The republisher on App Engine standard. On Cloud Run this file is not read.
# Add env_variables at the end before deploying (GOOGLE_CLOUD_PROJECT is set by App Engine):
#   env_variables:
#     ALLOWED_TOPICS: …
#     DEAD_LETTER_TOPIC: …
#     DELAY_QUEUE: …
#     TASKS_LOCATION: …
#     NODE_OPTIONS: --max-semi-space-size=8 --max-old-space-size=256
#     MALLOC_MMAP_THRESHOLD_: "131072"
runtime: nodejs24
service: republisher
entrypoint: node index.js
instance_class: F1
inbound_services:
  - warmup
automatic_scaling:
  min_instances: 0
  max_instances: 10
  max_concurrent_requests: 80
  max_idle_instances: 1
