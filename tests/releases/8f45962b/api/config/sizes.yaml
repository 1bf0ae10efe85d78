# The larger memory sizes of a function, the size of a created Redis, and ingress through a load balancer.
project: my-shop
region: europe-west1
ingress: internal-and-cloud-load-balancing
stores: { redis: { create: { memoryGb: 5 } }, network: default }
functions:
  orders-once: { kind: dedup, from: orders, to: orders-unique, store: redis, memory: 1Gi }
  photos-once: { kind: dedup, from: photos, to: photos-unique, memory: 2Gi }
  scans-once: { kind: dedup, from: scans, to: scans-unique, memory: 4Gi }
