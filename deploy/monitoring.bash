# shellcheck shell=bash
# Deploys the alert policies and the dashboard.

# Policy names are numbers, so policies are found by title. An existing policy gets the notification channels and keeps
# its thresholds, which an operator may have changed.
update_alert() { # title; returns 1 if there is no such policy
  local policy found
  found=$(names_with_title "$1" "$policies")
  [ -n "$found" ] || return 1
  [ -n "$channels" ] || return 0
  for policy in $found; do
    run gcloud alpha monitoring policies update "$policy" --project="$project" --set-notification-channels="$channels" --format=none
  done
}

alert() { # name, condition, filter, threshold or absent, duration, aligner, text
  local title="pubsub-guarantees: $1" when="> $4"
  [ "$4" != absent ] || when=absent
  ! update_alert "$title" || return 0
  run gcloud alpha monitoring policies create --project="$project" --display-name="$title" --combiner=OR \
    --condition-display-name="$2" --condition-filter="$3" --if="$when" --duration="$5" \
    --aggregation="{\"alignmentPeriod\":\"60s\",\"perSeriesAligner\":\"$6\"}" \
    --documentation="$7" --notification-channels="$channels" --format=none
}

either() { # values: one of them
  local list
  printf -v list ' OR "%s"' "$@"
  printf '(%s)' "${list# OR }"
}

log_alert() { # title, condition, filter, severity, when it closes by itself, text
  local title="pubsub-guarantees: $1"
  ! update_alert "$title" || return 0
  # Lines of the log can be asked for in a whole policy alone.
  run gcloud alpha monitoring policies create --project="$project" --notification-channels="$channels" --format=none --policy="$(
    printf '{"displayName":"%s","combiner":"OR","severity":"%s","conditions":[{"displayName":"%s","conditionMatchedLog":{"filter":"%s"}}],"alertStrategy":{"autoClose":"%s","notificationRateLimit":{"period":"3600s"}},"documentation":{"mimeType":"text/markdown","content":"%s"}}' \
      "$title" "$4" "$2" "${3//\"/\\\"}" "$5" "$6"
  )"
}

query_alert() { # title, condition, query in PromQL, severity, text
  local title="pubsub-guarantees: $1"
  ! update_alert "$title" || return 0
  # Only a whole policy may ask for a metric that there is not yet.
  run gcloud alpha monitoring policies create --project="$project" --notification-channels="$channels" --format=none --policy="$(
    printf '{"displayName":"%s","combiner":"OR","severity":"%s","conditions":[{"displayName":"%s","conditionPrometheusQueryLanguage":{"query":"%s","duration":"120s","evaluationInterval":"60s","disableMetricValidation":true}}],"documentation":{"mimeType":"text/markdown","content":"%s"}}' \
      "$title" "$4" "$2" "${3//\"/\\\"}" "$5"
  )"
}

if [ -n "$monitoring" ]; then
  policies='' dashboards=''
  if [ -z "$dry" ]; then
    policies=$(list gcloud alpha monitoring policies list --project="$project" --format='value(name,displayName)')
    dashboards=$(list gcloud monitoring dashboards list --project="$project" --format='value(name,displayName)')
  fi
  if [ -n "$jobs" ]; then
    of_jobs=workload_googleapis_com:pubsub_guarantees_jobs_
    # A query on a user-defined metric must name its resource type.
    on_workers='{monitored_resource="generic_task"}'
    query_alert 'backlog of jobs' 'On the average of an hour more than 100 jobs waited' "max(${of_jobs}backlog_mean$on_workers) > 100" ERROR \
      'More jobs are enqueued than are worked: npx pubsub-guarantees jobs health, and docs/operations.md'
    query_alert 'pick-up of jobs' 'Of an hour'"'"'s jobs more than 5 % waited longer than 5 s for their start' \
      "max(${of_jobs}pick_up_percentile$on_workers) > 5" WARNING 'Jobs wait for a worker: npx pubsub-guarantees jobs health, and docs/operations.md'
    query_alert 'workers of jobs' 'No worker of jobs has said anything for 15 minutes' "absent_over_time(${of_jobs}backlog${on_workers}[15m])" ERROR \
      'No worker runs, or none exports its metrics: docs/operations.md'
    log_alert 'dead jobs' 'A job is dead' 'jsonPayload.event = "job_dead"' ERROR 604800s \
      'Run npx pubsub-guarantees jobs dead, fix the cause, then relaunch or discard the jobs: docs/operations.md'
  fi
  on_run='resource.type = "cloud_run_revision" AND resource.labels.service_name ='
  if [ ${#streams[@]} -gt 0 ]; then
    mapfile -t streams < <(printf '%s\n' "${streams[@]}" | LC_ALL=C sort)
    log_alert 'blocked streams' 'A stream is blocked at a message that failed for good' \
      "$on_run $(either "${streams[@]}") AND jsonPayload.event = $(either order_blocked)" ERROR 604800s \
      'The log line names the source, the key and the number: docs/operations.md'
    log_alert gaps 'A stream has waited for a missing number for longer than ORDER_GAP_TIMEOUT' \
      "$on_run $(either "${streams[@]}") AND jsonPayload.event = $(either order_gap_old)" WARNING 3600s \
      'The log line names the stream and the number: docs/operations.md'
  fi
  if [ ${#outbox[@]} -gt 0 ]; then
    mapfile -t relays < <(printf '%s\n' "${!outbox[@]}" | LC_ALL=C sort)
    log_alert outbox 'A row of the outbox could not be published, and what is behind it waits' \
      "$on_run $(either "${relays[@]}") AND jsonPayload.event = $(either outbox_blocked outbox_failed)" ERROR 604800s \
      'npx pubsub-guarantees outbox list, then resume, skip or reopen: docs/operations.md'
  fi
  if [ ${#sagas[@]} -gt 0 ]; then
    mapfile -t sagas < <(printf '%s\n' "${sagas[@]}" | LC_ALL=C sort)
    log_alert 'parked sagas' 'A saga waits for an operator' \
      "$on_run $(either "${sagas[@]}") AND jsonPayload.event = $(either saga_parked)" ERROR 604800s \
      'npx pubsub-guarantees sagas list --parked, then retry or settle: docs/operations.md'
  fi
  if [ -n "$delayed" ]; then
    on_republisher="$on_run $(either republisher)"
    [ "$republisher" = cloud-run ] || on_republisher="resource.type = \"gae_app\" AND resource.labels.module_id = $(either "$service")"
    log_alert 'memory of the republisher' 'The republisher refuses tasks, because too many bytes are in flight' \
      "$on_republisher AND jsonPayload.event = $(either memory_full)" WARNING 3600s \
      'Messages are late: give the republisher a larger instance class, or more memory: docs/operations.md'
    [ "$republisher" = cloud-run ] ||
      log_alert 'App Engine application' 'The App Engine application was changed: it may be disabled' \
        "resource.type = \"gae_app\" AND protoPayload.serviceName = \"appengine.googleapis.com\" AND protoPayload.methodName = $(either google.appengine.v1.Applications.UpdateApplication google.appengine.v1beta.Applications.UpdateApplication)" \
        WARNING 1800s 'Where its servingStatus is not SERVING, delayed messages wait in their queue: docs/operations.md'
    log_alert 'refused tasks' 'The republisher refuses a task for its topic, or for its caller' \
      "$on_republisher AND jsonPayload.event = $(either topic_not_allowed caller_refused)" ERROR 3600s \
      'Nothing is lost, and messages are late until the topics or the caller are corrected: docs/operations.md'
  fi
  mapfile -t every < <(printf '%s\n' "${names[@]}" | LC_ALL=C sort)
  log_alert memory 'A function refuses deliveries, because too many bytes are in flight' \
    "$on_run $(either "${every[@]}") AND jsonPayload.event = $(either memory_full)" WARNING 3600s \
    'Each refusal counts as a delivery attempt: give the function more memory: docs/operations.md'
  swept=()
  for name in "${every[@]}"; do
    ! is_swept "$name" || swept+=("$name-sweep")
  done
  if [ -n "$desk" ]; then
    mapfile -t swept < <(printf '%s\n' "${swept[@]}" desk-worker-sweep | LC_ALL=C sort)
    log_alert 'new dead letters' 'The desk has stored a dead letter' \
      "$on_run $(either desk-worker) AND jsonPayload.event = $(either dead_letter_stored)" ERROR 604800s \
      'The log line names the function and the reason: docs/desk.md'
  fi
  if [ ${#swept[@]} -gt 0 ]; then
    log_alert 'failing sweeps' 'Cloud Scheduler could not call a sweep, or the sweep failed' \
      "resource.type = \"cloud_scheduler_job\" AND resource.labels.job_id = $(either "${swept[@]}") AND severity = \"ERROR\"" ERROR 1800s \
      'Failed messages of streams, lost tasks and gaps wait for the next sweep: docs/operations.md'
    for name in "${swept[@]}"; do
      alert "no $name" 'The job has not run for 15 minutes' \
        "resource.type = \"cloud_scheduler_job\" AND resource.labels.job_id = \"$name\" AND metric.type = \"logging.googleapis.com/log_entry_count\" AND metric.labels.severity = \"INFO\"" \
        absent 900s ALIGN_SUM "The job $name is paused or deleted: docs/operations.md"
    done
  fi
  subscription='resource.type = "pubsub_subscription" AND resource.labels.subscription_id ='
  backlog_alert() { # of what, subscription
    alert "backlog of $1" 'The oldest message is older than 600 s' \
      "$subscription \"$2\" AND metric.type = \"pubsub.googleapis.com/subscription/oldest_unacked_message_age\"" \
      600 120s ALIGN_MAX "Messages of $2 are refused, or come faster than they are handled: docs/operations.md"
  }
  for name in "${names[@]}"; do backlog_alert "$name" "$name-push"; done
  for name in "${dead[@]}"; do
    if [ -n "$desk" ]; then
      backlog_alert "$name-dead-letters-store" "$name-dead-letters-store"
      continue
    fi
    alert "dead letters of $name" 'There are dead letters' \
      "$subscription \"$name-dead-letters\" AND metric.type = \"pubsub.googleapis.com/subscription/num_undelivered_messages\"" \
      0 0s ALIGN_MAX "Messages that could not be processed are kept in $name-dead-letters for 31 days: docs/operations.md"
  done
  if [ -n "$delayed" ]; then
    for queue in ${queues//,/ }; do
      tasks="resource.type = \"cloud_tasks_queue\" AND resource.labels.queue_id = \"$queue\" AND resource.labels.location = \"$region\" AND metric.type ="
      alert "failing calls of $queue" 'Calls of the queue have failed in each of five minutes' \
        "$tasks \"cloudtasks.googleapis.com/queue/task_attempt_count\" AND metric.labels.response_code != \"ok\"" \
        0 300s ALIGN_SUM "The republisher does not take what the queue $queue sends, and its messages are late: docs/operations.md"
      alert "depth of $queue" 'The queue holds more than 100000 tasks' "$tasks \"cloudtasks.googleapis.com/queue/depth\"" \
        100000 300s ALIGN_MAX "More messages wait than expected, or what is due is not called: docs/operations.md"
      alert "lateness of $queue" 'Of 100 calls one is more than 60 s late' \
        "$tasks \"cloudtasks.googleapis.com/queue/task_attempt_delays\"" \
        60000 300s ALIGN_PERCENTILE_99 "The queue $queue does not keep up, or the republisher refuses its calls: docs/operations.md"
    done
  fi
  template=$here/../terraform/modules/monitoring/dashboard.json.tftpl
  # `pubsub-guarantees package` writes the modules beside this folder.
  [ -f "$template" ] || template=$here/../modules/monitoring/dashboard.json.tftpl
  found=$(names_with_title pubsub-guarantees "$dashboards")
  # The template's own names are meant, not the shell's.
  # shellcheck disable=SC2016
  if [ -z "$found" ]; then
    dashboard=$(tr -s ' \n' ' ' <"$template")
    queue_pattern=none
    [ -z "$delayed" ] || queue_pattern=${queues//,/|}
    dashboard=${dashboard//'${name}'/pubsub-guarantees}
    dashboard=${dashboard//'${functions}'/$(joined '|' "${names[@]}")}
    dashboard=${dashboard//'${subscriptions}'/$(joined '|' "${names[@]/%/-push}")}
    dashboard=${dashboard//'${dead_letters}'/$(joined '|' "${dead[@]/%/-dead-letters}")}
    dashboard=${dashboard//'${queues}'/$queue_pattern}
    run gcloud monitoring dashboards create --project="$project" --config="$dashboard" --format=none
  fi
fi
