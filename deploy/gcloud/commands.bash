# shellcheck shell=bash
# Runs gcloud commands: keeps results apart from messages, retries while a change propagates, and stops on any other
# failure. gcloud exits with 1 for every error, so failures can only be told apart by their text.

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# The last command's standard output, its error output, and its error output without the warnings before the error.
output='' errors='' failure=''
# Service accounts of this deployment. Other APIs may not accept a new account at once.
accounts=()
# Eventarc's service agent takes up to seven minutes to get its permissions, and IAM grants take about as long.
max_wait_seconds=600
# Set after this run has created a resource.
has_created=''
# See is_unready.
required=''

shown() { # a command as one line that a shell reads as it is
  local line
  # The C locale would turn every letter outside ASCII into escapes.
  is_ascii "$*" || local LC_ALL=$users_locale
  printf -v line '%q ' "$@"
  printf '%s\n' "${line% }"
}

attempt() {
  local status=0
  if [ "${3:-}" = deploy ]; then
    # A deployment takes minutes, so its progress is shown as it arrives.
    output=''
    { "$@" 2>&1 >&3 | tee "$scratch/errors" >&2; } 3>&1 || status=$?
  else
    output=$("$@" 2>"$scratch/errors") || status=$?
  fi
  IFS= read -rd '' errors <"$scratch/errors" || true
  errors=${errors%$'\n'} failure=$errors
  [[ "$errors" != *'ERROR: '* ]] || failure=${errors#*'ERROR: '}
  if [ "$status" = 0 ] && [ "${3:-}" != deploy ] && [ -n "$errors" ]; then printf '%s\n' "$errors" >&2; fi
  return "$status"
}

is_api_disabled() { matches "$failure" 'SERVICE_DISABLED|has not been used in project'; }

# Whether the command that just failed may succeed later. Only this deployment's own APIs and accounts can still appear.
is_transient() { # the command
  local each text=${failure,,}
  if is_api_disabled; then
    [ -z "$destroy$describe" ] && matches "$text" "(^|[^a-z])($(joined '|' "${services[@]}"))\\.googleapis\\.com"
    return
  fi
  # IAM reports an unknown account as 400, 403 ("or it may not exist") or 404, not always with its address.
  if [ -z "$destroy$describe" ] && matches "$text" 'not (exist|found)|not_found|unknown service account|actas'; then
    for each in "${accounts[@]}"; do
      if [[ "$failure" == *"$each"* || ("$text" == *account* && "$*" == *"$each"*) ]]; then return 0; fi
    done
  fi
  ! matches "$text" "$permanent_error|service account [^ ]+ (does not exist|was not found)" &&
    matches "$text" "$(joined '|' "${transient_errors[@]}")"
}

# Whether the command may have failed because a new resource is not ready. A missing role causes the same errors, so only
# a failure that would stop the script is worth the wait. The caller sets `required` to `success`, or to `answer` if an
# absent resource is a result too.
is_unready() {
  [ -n "$required" ] && [ -n "$has_created" ] && matches "${failure,,}" "$unready_error" &&
    { [ "$required" = success ] || ! is_absent; }
}

retry() {
  local retries=0 delay started=$SECONDS
  until attempt "$@"; do
    is_transient "$@" || { ((retries < unready_retries)) && is_unready; } || return 1
    # A build can use up the whole time before it expires, so the first retry is always made.
    ((retries == 0 || (retries < ${#backoff_seconds[@]} && SECONDS - started < max_wait_seconds))) || return 1
    delay=${backoff_seconds[retries++]}
    printf 'Retrying in %s s: %s\n' "$delay" "${failure%%$'\n'*}" >&2
    sleep "$delay"
  done
}

stop_after() { stop "$(shown "$@"): $failure"; }

# Whether the last failure means that the resource does not exist.
is_absent() {
  if is_api_disabled; then
    # Nothing can be removed through an API that is off. An API that is off in a separate quota project is an error.
    [ -n "$destroy" ] && matches "$failure" "project \\[?($project|$number)[] ]" || return 1
    warn "skipped, because the API is disabled: ${failure%%$'\n'*}"
    return 0
  fi
  ! matches "$failure" 'PERMISSION_DENIED|INVALID_ARGUMENT|UNAUTHENTICATED' &&
    matches "${failure,,}" 'not[ _]found|not be found|cannot find service|does not exist|httperror 404|status=\[404\]|does not contain an app engine application'
}

# Prints and runs a command that changes something. --dry-run only prints it, and --destroy only records it.
run() {
  if [ -n "$destroy" ]; then
    deployed+=("${*@Q}")
    return 0
  fi
  shown "$@"
  [ -z "$dry" ] || return 0
  if required=success retry "$@"; then
    [ -z "$output" ] || printf '%s\n' "$output"
    # Every run asks for Pub/Sub's service agent, even if it exists.
    [[ "${*:1:5} " != *' create '* || "$*" == *' services identity '* ]] || has_created=yes
  # The list of accounts lags behind, so it can miss an account that an interrupted run just created.
  elif [[ "$*" != 'gcloud iam service-accounts create '* ]] || ! matches "$failure" 'ALREADY_EXISTS|subject of a conflict'; then
    stop_after "$@"
  fi
}

# Like `run`, but retries for only two minutes. Returns 1 after a failure, whose text is in $failure. Not for --dry-run or
# --destroy.
run_optional() {
  local backoff_seconds=("${backoff_seconds[@]:0:5}")
  shown "$@" && retry "$@"
}

# Runs a command and leaves its result in $output. Returns 1 if the resource does not exist; stops on any other failure.
query() {
  if required=answer retry "$@"; then return 0; fi
  is_absent || stop_after "$@"
  output=''
  return 1
}

# Whether a resource exists. A dry run assumes an empty project.
exists() { [ -z "$dry" ] && query "$@"; }

# Prints a command's result, or nothing if the resource does not exist.
value() { if query "$@"; then printf '%s' "$output"; fi; }

# Like `value`, but prints nothing with --dry-run. --destroy records commands as a dry run does, yet needs real values.
live_value() { if [ -z "$dry" ] || { [ -n "$destroy" ] && [ -z "$rehearsal" ]; }; then value "$@"; fi; }

# Prints the result of a list command. A list is never "not found", except through a disabled API during --destroy.
list() {
  if required=success retry "$@"; then
    printf '%s' "$output"
  elif ! is_api_disabled || ! is_absent; then
    stop_after "$@"
  fi
}

# Prints the names of the entries with a title. Titles are compared here, because --filter can match parts of them.
names_with_title() { # title, lines of NAME<tab>TITLE
  local id title
  while IFS=$'\t' read -r id title; do
    [ "$title" != "$1" ] || printf '%s\n' "$id"
  done <<<"$2"
}
