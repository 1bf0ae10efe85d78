# shellcheck shell=bash
# Checks the --env options against model.bash, and finds the functions that need their return topic.
# shared/src/config/evaluate.ts defines what a rule means.

# The variables that the script sets itself.
ours=' COLLECTION_PREFIX CONSUMER DEAD_LETTER_TOPIC DEDUP_LEASE DEDUP_STORE DELAY_PAYLOADS DELAY_QUEUE DELAY_QUEUES FIRESTORE_DATABASE FUNCTION_TARGET FUNCTION_TIMEOUT GOOGLE_CLOUD_PROJECT HANDLER_TIMEOUT LOG_EXECUTION_ID MAX_BYTES_IN_FLIGHT NODE_EXTRA_CA_CERTS ORDER_LEASE OUTBOX REDIS_URL REPUBLISHER_SERVICE REPUBLISHER_SERVICE_ACCOUNT REPUBLISHER_URL RETURN_SUBSCRIPTION RETURN_TOPIC SAGA_TOPIC SOURCE_SUBSCRIPTION SOURCE_TOPIC TARGET_TOPIC TASKS_LOCATION WAKE_QUEUE WAKE_SERVICE_ACCOUNT WAKE_URL '

# The variables that only the script accepts.
script_variables() {
  variable REDIS_PREFIX env.REDIS_PREFIX single '^[^[:space:]]{1,100}$' '' 'Use at most 100 characters without spaces'
  variable REDIS_ALLOW_EVICTION env.REDIS_ALLOW_EVICTION single '^(on|off)$' '' 'Use on or off'
  variable SAGA_MODULE module single '^[A-Za-z0-9_-][A-Za-z0-9._/-]*\.m?js$' '' 'Use the path of a JavaScript file in the package'
}

script_rules() {
  rule error env.REDIS_PREFIX '' '' env.DEDUP_STORE=redis 'applies only to a dedup function with --redis'
  rule error env.DEDUP_RETENTION 'env.DEDUP_RETENTION<7d' '' '' 'must be at least 7d, so that a late redelivery is recognized'
  rule error module '' '' kind=saga 'applies only to a saga function'
}

# By function: its --env options, each as "VARIABLE=VALUE;".
declare -A environment=()
# By "FUNCTION PATH", where PATH is a key of the config file: its value, and the variable that has set it.
declare -A values=() set_by=()
# The functions whose delayed messages come back through NAME-return: each pipeline, and a delay function with a policy.
declare -A returns=()

# `pubsub-guarantees deploy` has printed these warnings, with their lines in the config file.
warn_once() { [ -n "${GUARANTEES_CONFIG_CHECKED:-}" ] || warn "$@"; }

# A `selector` can also be {"firstOf":[…]}, and a `list` can be that or a JSON array.
has_format() { # value; single, selector or list; pattern; "MINIMUM MAXIMUM" of an integer
  local rest=${1#*[} string='"(([^"\\]|\\.)*)"'
  if { [ "$2" = list ] && matches "$1" "^\\[$string(, ?$string)*\\]$"; } ||
    { [ "$2" != single ] && matches "$1" "^\\{ ?\"firstOf\": ?\\[$string(, ?$string)+\\] ?\\}$"; }; then
    while matches "$rest" "$string(.*)"; do
      rest=${BASH_REMATCH[3]}
      matches "${BASH_REMATCH[1]}" "$3" || return 1
    done
  elif [ -n "$4" ] && matches "$1" '^[1-9][0-9]{0,17}$'; then
    (($1 >= ${4% *} && $1 <= ${4#* }))
  else
    [ -n "$3" ] && matches "$1" "$3"
  fi
}

# If the caller's `given` is this variable, checks and records its `value` for the function `name`.
variable() { # name or glob, path, the three arguments of has_format, advice
  # shellcheck disable=SC2053
  [[ "$given" == $1 ]] || return 0
  has_format "$value" "${@:3:3}" || stop "--env is $each. $6."
  is_known=yes
  local path
  for path in "$2" "${2%%.*}"; do values["$name $path"]=$value set_by["$name $path"]=$given; done
  if ! matches "$2" '^(env|module)' && matches "${kinds[$name]}" 'delay|pipeline'; then returns[$name]=$name-return; fi
}

for each in "${variables[@]}"; do
  matches "$each" '^([a-z][a-z0-9-]*):([A-Z][A-Z0-9_]*)=([^;[:cntrl:]]*)$' || stop "--env is $each. Expected: NAME:VARIABLE=VALUE, without semicolons or control characters."
  name=${BASH_REMATCH[1]} given=${BASH_REMATCH[2]} value=${BASH_REMATCH[3]} is_known=''
  [ -n "${kinds[$name]:-}" ] || stop "--env is $each, but there is no --function $name."
  [[ "$ours" != *" $given "* ]] || stop "--env is $each, but $given is set by the script itself. Remove it."
  model_variables
  script_variables
  [ -n "$is_known" ] || stop "--env is $each, but no function reads $given. See docs/reference/variables.md."
  environment[$name]+="$given=$value;"
done

# Sets the variable TARGET to a value of the caller's function `name`, or of the function `upstream` in front of it.
read_value() { # target, path or constant duration
  case "$2" in
    [0-9]*) printf -v "$1" %s "$2" ;;
    upstream.*) printf -v "$1" %s "${values["$upstream ${2#*.}"]:-}" ;;
    *) printf -v "$1" %s "${values["$name $2"]:-}" ;;
  esac
}

holds() { # condition
  matches "$1" '^([^!<=>~]+)(!=|<=|[=~<>])?(.*)$'
  local operator=${BASH_REMATCH[2]} operand=${BASH_REMATCH[3]} left right
  read_value left "${BASH_REMATCH[1]}"
  [ -n "$left" ] || return 1
  case "$operator" in
    '') return 0 ;;
    =) [ "$left" = "$operand" ] ;;
    '~') matches "$left" "$operand" ;;
    '!=') read_value right "$operand" && [ -n "$right" ] && [ "$left" != "$right" ] ;;
    *)
      read_value right "$operand"
      matches "$left $right" '^([0-9]+)([smhd]) ([0-9]+)([smhd])$' || return 1
      local -A units=([s]=1 [m]=60 [h]=3600 [d]=86400)
      local excess=$((10#${BASH_REMATCH[1]} * ${units[${BASH_REMATCH[2]}]} - 10#${BASH_REMATCH[3]} * ${units[${BASH_REMATCH[4]}]}))
      case "$operator" in '<') ((excess < 0)) ;; '<=') ((excess <= 0)) ;; *) ((excess > 0)) ;; esac
      ;;
  esac
}

any_holds() { # conditions, separated by spaces
  local condition conditions
  # A pattern in an unquoted word would be matched against file names.
  read -ra conditions <<<"$1"
  for condition in "${conditions[@]}"; do ! holds "$condition" || return 0; done
  return 1
}

rule() { # error, loss or warning; keys; the conditions when, all and unless; reason
  local key condition conditions text option
  # A deployment that loses messages can still be described and removed.
  [ "$1" != loss ] || [ -z "$describe$destroy" ] || return 0
  for key in $2; do
    [ -n "${values["$name $key"]:-}" ] || continue
    if { [ -n "$3" ] && ! any_holds "$3"; } || any_holds "$5"; then return 0; fi
    read -ra conditions <<<"$4"
    for condition in "${conditions[@]}"; do holds "$condition" || return 0; done
    text="${upstream:+Behind $upstream, }${set_by["$name $key"]:-$key} of $name $6."
    case "$key" in from) option=--function ;; filter) option=--filter ;; orderingKeys) option=--ordering-keys ;; *) option=--env ;; esac
    [ "$1" = warning ] || stop "$option: $text"
    warn_once "$text"
  done
}

for function in "${functions[@]}"; do
  IFS=: read -r name kind source target <<<"$function"
  values["$name kind"]=$kind values["$name from"]=$source values["$name to"]=$target values["$name route"]=script
  [ "$kind" = saga ] || [ -z "${outbox[$name]:-}" ] || values["$name env.OUTBOX"]=on
  [ "$kind" != pipeline ] || returns[$name]=$name-return
  [ "$kind" != dedup ] || [ -z "$redis" ] || values["$name env.DEDUP_STORE"]=redis
  values["$name filter"]=${filters[$name-push]:-} values["$name orderingKeys"]=${ordered[$name-push]:-}
  [ -z "${stores[$name]:-}" ] || values["$name store"]=${stores[$name]} values["$name stores.${stores[$name]}"]=declared
done
for name in "${names[@]}"; do
  upstream=''
  model_rules
  script_rules
  for upstream in "${names[@]}"; do
    [[ ",${values["$upstream to"]}," != *",${values["$name from"]},"* ]] || model_chain_rules
  done
  [ -z "${returns[$name]:-}" ] || [[ " ${topics[*]} " != *" $name-return "* ]] || stop "--function: $name needs the topic $name-return for its delayed messages."
done

has_return_topic() { [ -n "$desk" ] || [ -n "${returns[$1]:-}" ]; }

# The file with the definitions of sagas; --env NAME:SAGA_MODULE=FILE names another one.
definitions=sagas.js

module_of() { # a function saga
  local file=$definitions
  if [[ ";${environment[$1]:-}" == *';SAGA_MODULE='* ]]; then
    file=${environment[$1]#*SAGA_MODULE=}
    file=${file%%;*}
  fi
  printf '%s' "$file"
}
