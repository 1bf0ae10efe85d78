# The measured programs, with default settings. The three services have the subscriber that "init" writes.
functions:
  dedup: { kind: dedup, from: dedup-in, to: out }
  delay: { kind: delay, from: delay-in, to: out }
  fifo: { kind: fifo, from: fifo-in, to: out }
  pipeline: { kind: pipeline, from: pipeline-in, to: out }
subscribers:
  proxied: { topic: proxied-in, once: true, inOrder: true, later: true }
  pushed: { topic: pushed-in, once: true, inOrder: true, later: true }
  pulled: { topic: pulled-in, once: true, inOrder: true, later: true }
services:
  proxy: { url: "https://endpoint.example", subscribers: [proxied] }
  service-push: { command: node main.js, subscribers: [pushed] }
  service-pull: { command: node main.js, subscribers: [pulled], alwaysOn: true }
