subscribers:
  billing: { topic: orders, once: true, inOrder: true, later: true }
services:
  billing-in:
    url: https://billing-123.europe-west1.run.app/push
    dev: http://localhost:8080/push
    subscribers: [billing]
    env: { CONCURRENCY: 4 }
