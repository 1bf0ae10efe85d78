subscribers:
  reminders: { topic: reminders, once: true, later: true }
services:
  web: { command: npx next start, subscribers: [reminders], mount: /pubsub, public: true }
