# shellcheck shell=bash
# Implements --destroy. The deployment runs without effect and records its commands in `deployed`. Each command is then
# undone, last first. A command without an undo step stops the run, so a new kind of resource cannot be forgotten.
# Resources that may hold messages or records are stopped and kept. Resources that are already gone are skipped.

deployed=() kept=() rehearsal=''

begin_destroying() {
  rehearsal=$dry
  number=PROJECT_NUMBER
  if [ -z "$rehearsal" ]; then
    check_active_project
    nothing_left_behind
    check_removal
    list_accounts
  fi
  dry=yes
  # Hide the output of the recorded deployment.
  exec 6>&1 >/dev/null
}

# Queues, the republisher and the account that builds serve all functions of a deployment.
nothing_left_behind() {
  local found other entry
  found=$(list gcloud functions list --project="$project" --regions="$region" --format='value(name.basename(),buildConfig.entryPoint)')
  while read -r other entry; do
    [ "$entry" != dead-letters ] || [ -n "$desk" ] || stop "The function $other belongs to this deployment. Omit --no-desk to remove it too."
    case "$entry" in dedup | delay | fifo | pipeline | saga) ;; *) continue ;; esac
    [ -n "${kinds[$other]:-}" ] || stop "The function $other uses the same queues, republisher and accounts. Add it with --function to remove it too."
  done <<<"$found"
}

# It sets its arguments itself.
# shellcheck disable=SC2120
finish_destroying() {
  exec >&6 6>&-
  local at each
  for each in "${deployed[@]}"; do
    eval "set -- $each"
    case "$*" in 'gcloud tasks queues create '*) undo_queue "$5" ;; esac
  done
  for ((at = ${#deployed[@]} - 1; at >= 0; at--)); do
    eval "set -- ${deployed[at]}"
    undo "$@"
  done
  printf '# kept: %s\n' "${kept[@]}"
}

gone() {
  shown "$@"
  # `query` returns 1 only if the resource is already gone.
  [ -n "$rehearsal" ] || query "$@" || true
}

# A command on a deleted account can return 403, so it only runs if the account is listed.
gone_with_account() { # address, command
  if [ -n "$rehearsal" ] || has_account "$1"; then gone "${@:2}"; fi
}

# A deployer needs no permission for metrics. The subshell keeps a failure from stopping the script.
gone_metric() { # name
  if [ -z "$rehearsal" ] && retry gcloud logging metrics describe "$1" --project="$project" --format='value(description)' && [[ $output != 'pubsub-guarantees: '* ]]; then
    kept+=("the log-based metric $1, because it belongs to another program.")
  elif ! (gone gcloud logging metrics delete "$1" --project="$project" --quiet); then
    kept+=("the log-based metric $1, if it exists, because it could not be deleted.")
  fi
}

# Alert policies and dashboards have numbers for names, so they are found by title.
declare -A listings=()
gone_by_title() { # title, then the command group
  local title=$1 each
  shift
  if [ -n "$rehearsal" ]; then
    gone "$@" delete "NAME_OF ${title}" --project="$project" --quiet
    return 0
  fi
  [ -n "${listings[$*]+listed}" ] || listings[$*]=$(list "$@" list --project="$project" --format='value(name,displayName)')
  for each in $(names_with_title "$title" "${listings[$*]}"); do gone "$@" delete "$each" --project="$project" --quiet; done
}

# Without --force, Cloud Monitoring keeps a channel that any alert still uses.
gone_channel() {
  local ids=NAME_OF_THE_CHANNEL found each
  if [ -z "$rehearsal" ]; then
    found=$(list gcloud beta monitoring channels list --project="$project" --format='value(name,userLabels.pubsub_guarantees)')
    ids=$(names_with_title alerts "$found")
  fi
  for each in $ids; do gone gcloud beta monitoring channels delete "$each" --project="$project" --force --quiet; done
}

# A queue that is already paused is not marked, so the next deployment leaves an operator's pause in place.
undo_queue() { # ID
  # The wake queue may also serve another program, and it drops this deployment's tasks after five attempts.
  if [[ ${#streams[@]} -gt 0 && "$1" == "$wake_queue" ]]; then
    kept+=("the queue $1, unchanged, because it may serve another program. To delete it: gcloud tasks queues delete $1 --project=$project --location=$region")
    return 0
  fi
  [ -n "$rehearsal" ] || read_queue "$1" || return 0
  if [ -n "$rehearsal" ] || [[ "$output" == RUNNING* ]]; then
    gone gcloud tasks queues update "$1" --project="$project" --location="$region" --max-doublings="$paused_by_destroy"
    gone gcloud tasks queues pause "$1" --project="$project" --location="$region"
  fi
  kept+=("the queue $1, which is paused. It holds delayed messages for up to 31 days, and deleting it blocks its name for days. To delete it: gcloud tasks queues delete $1 --project=$project --location=$region")
}

undo() { # a command of the deployment
  local words=("$@") title
  case "$*" in
    'gcloud storage buckets add-iam-policy-binding '*'@appspot.gserviceaccount.com '*)
      kept+=("the role of the App Engine default account on $5, because other services may need it for builds.")
      ;;
    'gcloud projects add-iam-policy-binding '*'@appspot.gserviceaccount.com '*)
      kept+=("the role ${6#--role=} of the App Engine default account, because other services may need it for builds.")
      ;;
    'gcloud projects add-iam-policy-binding '*' --condition=title=builds,'*)
      words=("${words[@]/#add-iam-policy-binding/remove-iam-policy-binding}")
      gone "${words[@]}"
      # A grant is identified by its condition, and an earlier release may have left one with fewer buckets.
      words[6]="--condition=title=builds,expression=$(in_buckets gcf-v2-sources- run-sources-)"
      gone "${words[@]}"
      ;;
    'gcloud iam service-accounts add-iam-policy-binding '*)
      gone_with_account "$5" "${words[@]/#add-iam-policy-binding/remove-iam-policy-binding}"
      ;;
    'gcloud alpha monitoring policies create '*)
      title=$(printf '%s\n' "$@" | sed -n 's/^--display-name=//p; s/^--policy={"displayName":"\([^"]*\)".*/\1/p')
      gone_by_title "$title" gcloud alpha monitoring policies
      ;;
    'gcloud beta monitoring channels create '*) gone_channel ;;
    'gcloud monitoring dashboards create '*) gone_by_title pubsub-guarantees gcloud monitoring dashboards ;;
    'gcloud logging metrics create '*) gone_metric "$5" ;;
    'gcloud scheduler jobs create http '*) gone gcloud scheduler jobs delete "$6" --project="$project" --location="$region" --quiet ;;
    'gcloud eventarc triggers create '*)
      gone gcloud eventarc triggers delete "$5" --project="$project" "$(printf '%s\n' "$@" | grep '^--location=')" --quiet
      ;;
    'gcloud pubsub subscriptions update '*)
      # A pull subscription keeps its backlog.
      gone gcloud pubsub subscriptions modify-push-config "$5" --project="$project" --push-endpoint=
      kept+=("the subscription $5, which is now a pull subscription. It keeps messages until its retention period ends. To delete it: gcloud pubsub subscriptions delete $5 --project=$project")
      ;;
    'gcloud functions deploy '*) gone gcloud functions delete "$4" --project="$project" --region="$region" --quiet ;;
    'gcloud run deploy '*) gone gcloud run services delete "$4" --project="$project" --region="$region" --quiet ;;
    'gcloud app deploy '*)
      if [ "$service" = default ]; then
        kept+=('the App Engine service default, which cannot be deleted. It runs no instances while it gets no requests.')
      else
        gone gcloud app services delete "$service" --project="$project" --quiet
      fi
      kept+=('the App Engine app, which cannot be deleted.')
      ;;
    'gcloud secrets create '*) gone gcloud secrets delete "$4" --project="$project" --quiet ;;
    'gcloud iam service-accounts create '*) gone_with_account "$5@$domain" gcloud iam service-accounts delete "$5@$domain" --project="$project" --quiet ;;
    'gcloud pubsub subscriptions create '*)
      # This one holds only copies.
      [[ " ${change_subscriptions[*]} " != *" $5 "* ]] || gone gcloud pubsub subscriptions delete "$5" --project="$project"
      # The other subscriptions are listed when their endpoint is removed.
      [[ "$5" != *-dead-letters || -n "$desk" ]] || kept+=("the subscription $5, which keeps dead letters for up to 31 days. To delete it: gcloud pubsub subscriptions delete $5 --project=$project")
      ;;
    'gcloud pubsub topics create '*) kept+=("the topic $5, because other services may use it. To delete it: gcloud pubsub topics delete $5 --project=$project") ;;
    'gcloud firestore databases create '*)
      kept+=("the database $database, which holds deduplication records, streams, schedules and sagas. Before you can delete it, run: gcloud firestore databases update --database='$database' --no-delete-protection --project=$project")
      ;;
    'gcloud redis instances create '*)
      kept+=("the Redis instance guarantees, which is billed by the hour. Without its records, duplicates are processed again. To delete it: gcloud redis instances delete guarantees --project=$project --region=$region")
      ;;
    'gcloud iam roles create '*) kept+=("the role $5, because deleting a role blocks its ID for weeks. This deployment's grants of it are removed.") ;;
    'gcloud services enable '*) kept+=('the enabled APIs, because other services may use them.') ;;
    # Part of what was undone above.
    'gcloud tasks queues create '* | 'gcloud firestore '* | 'gcloud logging metrics update '* | 'gcloud run services update-traffic '* | 'gcloud beta services identity create '*) ;;
    # This pattern is last, because a filter or a variable of another command may contain the same words.
    *' add-iam-policy-binding '*) gone "${words[@]/#add-iam-policy-binding/remove-iam-policy-binding}" ;;
    *) stop "deploy/gcloud/destroy.bash has no undo step for this command, which is a bug in the script: $*" ;;
  esac
}
