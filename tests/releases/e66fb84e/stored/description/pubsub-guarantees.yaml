project: demo-project
region: europe-west1
alerts: false
republisher: { platform: cloud-run, queues: 2 }
topics: { sales: { existing: true } }
subscribers:
  audit: { topic: sales, existing: true, once: true }
  billing: { topic: orders, once: true, inOrder: true, later: true }
services:
  billing-in:
    url: https://billing.example.com/push
    subscribers: [billing]
    env: { HANDLER_TIMEOUT: 30s, ORDER_START: lowest }
