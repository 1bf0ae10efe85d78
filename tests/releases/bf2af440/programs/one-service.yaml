subscribers:
  billing: { topic: orders, once: true, later: true }
services:
  api: { command: node server.mts, subscribers: [billing], mount: /pubsub, public: true }
