stores:
  postgres: { secret: shop-database-url }
subscribers:
  billing: { topic: orders, inbox: true, store: postgres }
