# shellcheck shell=bash
# Deploys NAME-schedule-changes, which pushes the changes of a function's schedules to Desk's worker. A run by hand has no
# config loader, so this repeats the rule of shared/src/config/schedule-changes.ts.

# By function: the topic and the filter of that subscription, if the function gets one.
declare -A change_topics=() change_filters=()
scheduling_functions=() change_subscriptions=() change_notes=()

for function in "${functions[@]}"; do
  IFS=: read -r name kind source _ <<<"$function"
  [[ "$kind" == delay || "$kind" == pipeline ]] || continue
  scheduling_functions+=("$name")
  [[ ";${environment[$name]:-}" != *';DELAY_LEDGER=off;'* && -z "${values[$name debounce]:-}" ]] || continue
  change_filter=${defaults[changes_filter]}${filters[$name-push]:+" AND (${filters[$name-push]})"} obstacle=''
  [ -n "$desk" ] || obstacle='--no-desk omits the worker that records them'
  [ "${#change_filter}" -le "${defaults[changes_filter_bytes]}" ] || obstacle='its filter is too long'
  [ -z "${values[$name select.scheduleKey]:-}" ] || obstacle='it selects its scheduleKey'
  if [ -z "$obstacle" ]; then
    [[ " ${declared_ids[*]} " != *" $name-schedule-changes "* ]] || stop "--subscription: the deployment reserves the ID $name-schedule-changes. Choose another ID."
    change_topics[$name]=$source change_filters[$name]=$change_filter
    change_subscriptions+=("$name-schedule-changes")
  else
    change_notes+=("While $name is down or behind, a reminder that was canceled or moved can still arrive. It has no subscription for the changes to its schedules, because $obstacle.")
  fi
done

# `pubsub-guarantees deploy` has these notes in its plan.
print_change_notes() {
  local note
  [ -z "$destroy$describe${GUARANTEES_CONFIG_CHECKED:-}" ] || return 0
  for note in "${change_notes[@]}"; do printf '# %s\n' "$note"; done
}

# Leaves "TOPIC|FILTER" in $output. Returns 1 if there is no such subscription.
read_change_subscription() { # function
  query gcloud pubsub subscriptions describe "$1-schedule-changes" --project="$project" --format='value[separator="|"](topic.basename(),filter)'
}

# The filter tells it from another program's subscription, even without an endpoint.
has_change_filter() { [[ "${output#*|}" == "${defaults[changes_filter]}"* ]]; }

check_change_subscription_owners() {
  local name
  for name in "${!change_filters[@]}"; do
    ! read_change_subscription "$name" || has_change_filter || report_owner "subscription $name-schedule-changes" ''
  done
}

# This precedes any replacement of a function's own subscription, because a change that only the worker gets would hold a
# wanted reminder. These subscriptions hold only copies.
delete_outdated_change_subscriptions() {
  local name
  [ -z "$dry" ] || return 0
  for name in "${scheduling_functions[@]}"; do
    if ! read_change_subscription "$name" || ! has_change_filter; then continue; fi
    [ "$output" = "${change_topics[$name]:-}|${change_filters[$name]:-}" ] ||
      run gcloud pubsub subscriptions delete "$name-schedule-changes" --project="$project"
  done
}

connect_change_subscriptions() { # the worker's URL
  local name flags
  for name in "${change_subscriptions[@]%-schedule-changes}"; do
    flags=(
      --push-endpoint="$1/$name" --push-auth-service-account="desk-worker-push@$domain" --push-auth-token-audience="$1"
      --ack-deadline="${defaults[changes_ack_deadline]}" --message-retention-duration="${defaults[changes_retention]}s" --expiration-period=never
      --min-retry-delay="${defaults[changes_backoff]}s" --max-retry-delay="${defaults[changes_backoff]}s"
    )
    if [ -z "$dry" ] && read_change_subscription "$name"; then
      run gcloud pubsub subscriptions update "$name-schedule-changes" --project="$project" "${flags[@]}"
    else
      run gcloud pubsub subscriptions create "$name-schedule-changes" --project="$project" --topic="${change_topics[$name]}" \
        --message-filter="${change_filters[$name]}" "${flags[@]}"
    fi
  done
}
