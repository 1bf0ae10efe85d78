subscribers:
  billing: { topic: orders, once: true, later: true }
services:
  api:
    command: node dist/main.js
    dev: npm run start:dev
    subscribers: [billing]
    mount: /pubsub
    public: true
