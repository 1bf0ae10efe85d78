# Subscriptions that the user manages, one of which has a name of the maximum length.
project: my-shop
region: europe-west1
serviceAccount: worker@my-shop.iam.gserviceaccount.com
republisher: { platform: cloud-run }
topics:
  orders: { existing: true }
subscribers:
  api.order-paid: { topic: orders, existing: true, once: true, later: true }
  accounting.order-paid.create-invoice-and-notify-the-customer_v2:
    { topic: orders, existing: true, subscription: Invoices_v2, once: true, inOrder: true }
