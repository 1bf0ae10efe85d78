# A topic whose publishers write plain outbox rows.
project: my-shop
region: europe-west1
topics:
  parcels: { outbox: true, publishers: [shop@my-shop.iam.gserviceaccount.com] }
functions:
  parcels: { kind: fifo, from: parcels, to: parcels-sorted }
