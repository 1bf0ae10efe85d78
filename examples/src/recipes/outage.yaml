subscribers:
  billing: { topic: orders, once: true, inOrder: true, later: true }
services:
  worker: { command: node subscriber.mts, subscribers: [billing] }
