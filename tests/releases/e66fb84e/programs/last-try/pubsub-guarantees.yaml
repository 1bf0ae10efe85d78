topics:
  orders: { existing: true }
subscribers:
  api.order-paid: { topic: orders, existing: true, once: true, retry: { after: [1h] } }
