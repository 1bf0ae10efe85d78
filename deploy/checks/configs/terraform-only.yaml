# Settings that deploy/gcloud.sh does not support.
project: demo-project
region: europe-west1
republisher: { image: europe-docker.pkg.dev/demo-project/images/republisher }
serviceAccount: shop@demo-project.iam.gserviceaccount.com

functions:
  stateless: { kind: delay, from: pings, to: pings-due, env: { DELAY_LEDGER: 'off', DELAY_PAYLOADS: 'off' } }
  slow:
    kind: pipeline
    from: videos
    to: videos-ready
    env: { HANDLER_TIMEOUT: 5m, DEDUP_LEASE: 1m, DEDUP_RETENTION: 30d, ORDER_LEASE: 2m, MAX_BYTES_IN_FLIGHT: 20000000 }

subscribers:
  billing: { topic: orders, later: true }
