# A service with `url` runs the proxy. No message quotes a URL, whose path or query can hold a token. proxy-rules.ts in
# emulator/src/config-loader has the same rules.

locals {
  proxy_entries = { for name, service in local.service_entries : name => service if service.url != null }

  # The field `proxy` of a service in guarantees.json.
  proxies = {
    for name, service in local.proxy_entries : name => {
      for key, value in {
        origin         = try(trimsuffix(lower(regex("^https://[^/?]+", service.url)), ":443"), null)
        handlerTimeout = try(tostring(service.env.HANDLER_TIMEOUT), local.proxy_rules.defaultTimeout)
        orderStart     = try(tostring(service.env.ORDER_START), null)
      } : key => value if value != null
    }
  }

  proxy_problems = [for name, service in local.proxy_entries : [
    [for key in ["command", "image", "mount", "public"] : "${key} of ${name} cannot be combined with url. Remove one of them." if try(local.file.services[name][key], false) != false],
    try(regex(local.proxy_rules.runOrigin, local.proxies[name].origin)[0], "") == name ? ["url of ${name} belongs to the Cloud Run service ${name}, and the proxy cannot have the same name. Rename this entry."] : [],
    can(service.dev) && !can(regex(local.proxy_rules.devUrl, service.dev)) ? ["dev of ${name} must be a local http URL, such as http://localhost:8080/push."] : [],
    length(service.subscribers) == 0 ? ["url of ${name} would get no messages. Add subscribers: [NAME]."] : [],
    [
      for variable, value in service.env :
      "${variable} of ${name} is not valid. ${try(local.proxy_rules.variables[variable].errorMessage, "Use one of ${join(", ", keys(local.proxy_rules.variables))}")}."
      if !can(regex(local.proxy_rules.otherVariables, variable)) && !can(regex(local.proxy_rules.variables[variable].pattern, value)) && !(variable == "TOKEN_AUDIENCE" && can(value.secret))
    ],
    [
      for timeout in [local.proxies[name].handlerTimeout] : "HANDLER_TIMEOUT of ${name} must be at most 560s, or 59m with alwaysOn: true."
      if try(trim(timeout, "smhd") * local.unit_seconds[substr(timeout, -1, 1)], 0) > local.proxy_rules.maxTimeoutSeconds[service.alwaysOn ? "alwaysOn" : "pushed"]
    ],
    [for subscriber, options in local.subscribers : [
      [for key, allowed in { inbox = false, orderingKeys = false, store = "firestore" } : "url of ${name} cannot be combined with ${key}. Remove it from subscribers.${subscriber}." if try(options[key], allowed) != allowed],
      contains(local.delaying_subscribers, subscriber) ? [] : ["url of ${name} needs the delay queue, in which messages wait while the endpoint is down. Add later: true to subscribers.${subscriber}."],
    ] if contains(service.subscribers, subscriber)],
  ]]
}
