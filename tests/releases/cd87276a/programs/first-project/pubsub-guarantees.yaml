subscribers:
  billing: { topic: orders, once: true, inOrder: true, later: true }
