# Services with url, and added queues.
project: my-shop
region: europe-west1
republisher: { queues: 3 }
alerts: { queueDepth: 5000000 }
subscribers:
  billing: { topic: orders, once: true, inOrder: true, later: true }
  shipping: { topic: orders, once: true, later: true }
services:
  billing-in:
    url: https://billing.example.com/push
    dev: http://localhost:8080/push
    subscribers: [billing]
    env: { HANDLER_TIMEOUT: 30s, CONCURRENCY: 20, ORDER_START: lowest, ORDER_ON_POISON: skip }
  shipping-in: { url: { secret: shipping-url }, dev: http://localhost:8081/push, subscribers: [shipping] }
