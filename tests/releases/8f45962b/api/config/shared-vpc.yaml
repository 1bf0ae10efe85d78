# A Redis in a Shared VPC, internal ingress, and a function's smallest memory size.
project: my-shop
region: europe-west1
ingress: internal
stores: { redis: { secret: redis-url }, network: shared, hostProject: my-networks }
functions:
  orders-once: { kind: dedup, from: orders, to: orders-unique, store: redis, memory: 512Mi }
