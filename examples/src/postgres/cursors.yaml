project: my-shop
region: europe-west1
stores: { postgres: {} }
subscribers:
  observer: { topic: events }
  billing: { topic: orders, inbox: true, store: postgres }
