variable "project_id" {
  description = "The project. Topics, queues and secrets are in it too."
  type        = string
}

variable "project_number" {
  description = "Number of the project."
  type        = string
}

variable "region" {
  description = "Region of the function and of the pages."
  type        = string
}

variable "name" {
  description = "First part of the names of services, accounts and roles."
  type        = string
  default     = "desk"

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{1,15}[a-z0-9]$", var.name))
    error_message = "name must have 3 to 17 lower-case letters, digits and hyphens, beginning with a letter."
  }
}

variable "description" {
  description = "The text of guarantees.json, which the example complete assembles from the outputs `description` of the other modules."
  type        = string

  validation {
    # https://cloud.google.com/run/quotas
    condition     = length(var.description) <= 32000
    error_message = "description must fit an environment variable, 32,000 bytes or about 20 functions: deploy a desk, with a collection prefix of its own, for each group of functions."
  }
}

variable "dead_letter_topics" {
  description = "IDs of the topics whose dead letters are stored, by the name of their function."
  type        = map(string)

  validation {
    condition     = !contains(keys(var.dead_letter_topics), "sweep")
    error_message = "dead_letter_topics must not have the key sweep: its dead letters would be pushed to /sweep, and not be stored."
  }
}

variable "topics" {
  description = "IDs of the topics that the desk may publish to: `topics` of each module guarantee."
  type        = set(string)
}

variable "firestore" {
  description = "The database of the functions, where the desk keeps its records too: `firestore` of the module store-firestore."
  type = object({
    database          = string
    collection_prefix = string
  })
}

variable "web" {
  description = "The pages; null: the commands alone. `image` is built from build/desk. `viewers` may open the read-only service and `operators` the one that acts (user:…, group:… or domain:…); a service without any is not made. `roles`: viewer (the default), reader, operator or editor, by e-mail address or domain. `allow_replay` lets the operating service create, read and delete any subscription of the project."
  type = object({
    image         = string
    viewers       = optional(set(string), [])
    operators     = optional(set(string), [])
    roles         = optional(map(string), {})
    hide_payloads = optional(bool, false)
    allow_replay  = optional(bool, false)
  })
  default = null

  validation {
    condition     = var.web == null ? true : length(var.web.viewers) + length(var.web.operators) > 0 && alltrue([for member in setunion(var.web.viewers, var.web.operators) : can(regex("^(user|group|domain):.", member))])
    error_message = "web must have viewers or operators, each as user:…, group:… or domain:…: the desk is never public."
  }

  validation {
    condition     = var.web == null ? true : alltrue([for holder, role in var.web.roles : can(regex("^([^@\\s:=,A-Z]+@)?[a-z0-9-]+(\\.[a-z0-9-]+)+=(viewer|reader|operator|editor)$", "${holder}=${role}"))])
    error_message = "web.roles must give viewer, reader, operator or editor to e-mail addresses or domains in lower case, without user: before them."
  }

  validation {
    condition     = var.web == null ? true : length(var.web.operators) == 0 || length(setintersection(values(var.web.roles), ["operator", "editor"])) > 0
    error_message = "web.roles must give operator or editor to the addresses or the domain of web.operators: without a role they can only look."
  }
}

variable "claims" {
  description = "Where functions keep claims outside Firestore: `store` (redis or postgres), and the IDs of the secrets with its URL and its certificates. Null: the desk reports such claims as unknown."
  type = object({
    store      = string
    url_secret = string
    ca_secret  = optional(string)
  })
  default = null

  validation {
    condition     = var.claims == null ? true : contains(["redis", "postgres"], var.claims.store) && var.claims.url_secret != null && var.network != null
    error_message = "claims must have the store redis or postgres and a url_secret (the desk cannot log in by IAM), and network must be set."
  }
}

variable "database_url_secret" {
  description = "ID of a secret with the URL of the database that has jobs (Postgres or MongoDB) and sagas (Postgres). The desk then needs the packages of `npm run package -- --postgres` or `--mongodb`."
  type        = string
  default     = null
}

variable "jobs_schema" {
  description = "Schema or collection of the jobs in that database; `none` where it has sagas alone."
  type        = string
  default     = "jobs"
  nullable    = false

  validation {
    condition     = can(regex("^[\\p{L}\\p{N}_][\\p{L}\\p{M}\\p{N}_.@+-]{0,62}$", var.jobs_schema))
    error_message = "jobs_schema must have at most 63 characters: letters, digits, _ and, after the first character, -.@+."
  }
}

variable "outbox_schema" {
  description = "Schema of the Postgres outbox in that database. If null, Desk shows only outboxes in Firestore."
  type        = string
  default     = null

  validation {
    condition     = var.outbox_schema == null || can(regex("^[\\p{L}\\p{N}_][\\p{L}\\p{M}\\p{N}_.@+-]{0,62}$", var.outbox_schema))
    error_message = "outbox_schema must have at most 63 characters: letters, digits, _ and, after the first character, -.@+."
  }
}

variable "bundle" {
  description = "Bucket of sources, and path of the `functions.zip` that `npm run package` makes."
  type = object({
    bucket = string
    zip    = string
  })

  validation {
    condition     = try(fileexists(var.bundle.zip), false)
    error_message = "bundle.zip must be the path of a file: run npm run package, and give the path of build/functions.zip."
  }
}

variable "network" {
  description = "Direct VPC egress, which Redis and Postgres are reached through: names of a network and a subnetwork (/26 or larger) in the function's region. With `all_traffic` what the function calls goes through it as well: the subnetwork then needs Private Google Access."
  type = object({
    network     = string
    subnetwork  = string
    all_traffic = optional(bool, false)
  })
  default = null
}

variable "runtime" {
  description = "Runtime of Cloud Functions: nodejs22 or nodejs24."
  type        = string
  default     = "nodejs22"
}

variable "build_service_account" {
  description = "Full name of the account that builds: `build_account` of the module project. Null: the project's default, which in younger projects lacks the rights."
  type        = string
  default     = null
}

variable "worker_pool" {
  description = "Private pool of Cloud Build that the function is built in, a full name. Null: Google's own."
  type        = string
  default     = null
}

variable "labels" {
  description = "Labels of all that can have them."
  type        = map(string)
  default     = {}
}
