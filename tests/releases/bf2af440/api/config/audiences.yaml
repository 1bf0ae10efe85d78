# Each form of a proxy's TOKEN_AUDIENCE, and the republisher's instance limit.
project: my-shop
region: europe-west1
republisher: { platform: cloud-run, maxInstances: 4 }
subscribers:
  billing: { topic: orders, once: true, later: true }
  shipping: { topic: orders, once: true, later: true }
  mail: { topic: orders, once: true, later: true }
services:
  billing-in: { url: https://billing.example.com/push, subscribers: [billing], env: { TOKEN_AUDIENCE: billing } }
  shipping-in: { url: https://shipping.example.com/push, subscribers: [shipping], env: { TOKEN_AUDIENCE: none } }
  mail-in:
    url: https://mail.example.com/push
    subscribers: [mail]
    env: { TOKEN_AUDIENCE: { secret: mail-audience } }
