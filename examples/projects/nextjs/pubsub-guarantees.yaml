subscribers:
  reminders: { topic: reminders, once: true, later: true }
