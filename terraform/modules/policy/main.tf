# Computes a function's names and limits without a provider. The rules are variable validations, so a conflict fails the
# plan before anything is created.

locals {
  # The variable `function` reports an unknown kind.
  delivery = lookup(local.delivery_limits, var.function, local.delivery_limits.dedup)
  limits   = merge(var.limits, { message_retention_seconds = coalesce(var.limits.message_retention_seconds, local.delivery.retention_seconds) })

  # The memory in bytes, and the message bytes that fit in it. An idle process needs 160 MiB, and each message byte
  # takes at most 5 bytes. shared/src/core/memory-limit.ts uses the same formula, and `npm run bench -- memory` measures
  # it.
  memory_parts = regex("^([0-9]+)(Mi|Gi|M|G)$", var.service.memory)
  memory_bytes = tonumber(local.memory_parts[0]) * { Mi = 1048576, Gi = 1073741824, M = 1000000, G = 1000000000 }[local.memory_parts[1]]

  bytes_in_flight = coalesce(var.service.max_bytes_in_flight, floor((local.memory_bytes - 167772160) / 5))
}
