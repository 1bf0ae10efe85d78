subscribers:
  billing:
    topic: orders
    once: true
    select: { dedupId: body:/id } # The publishers set no dedupId.
