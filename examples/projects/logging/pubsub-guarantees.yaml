subscribers:
  billing: { topic: orders, retry: { after: [1m] } }
