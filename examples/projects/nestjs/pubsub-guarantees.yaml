project: my-shop
region: europe-west1

subscribers:
  billing: { topic: orders, once: true }
