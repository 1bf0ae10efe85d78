# shellcheck shell=bash
# Prepares App Engine for the republisher, and tells the republisher's versions from those of other programs.

# App Engine builds in its staging bucket, as the version's account or as the App Engine default account. In
# organizations created since May 2024, the default account starts without any role.
app_engine_build_grants() {
  local bucket member default_account=$dotted_project@appspot.gserviceaccount.com
  bucket=$(live_value gcloud app describe --project="$project" --format='value(codeBucket)')
  for member in "republisher-run@$domain" "$default_account"; do
    if [ "$member" = "$default_account" ] && [ -z "$dry" ] && ! has_account "$member"; then
      warn "The App Engine default account $member does not exist, so it gets no roles for builds."
      continue
    fi
    build_grants "$member"
    run gcloud storage buckets add-iam-policy-binding "gs://${bucket:-staging.$project.appspot.com}" --project="$project" \
      --member="serviceAccount:$member" --role=roles/storage.admin --condition=None --format=none
  done
}

# An app's first service must be `default`. If the republisher had that service, a site that the user deploys later would
# receive the tasks, and any 2xx response would lose a message. terraform/modules/republisher/stub.tf has the same stub.
deploy_stub() {
  [ "$service" != default ] || return 0
  if [ -n "$dry" ]; then
    printf '# An app without a service first gets a stub in the service default.\n'
    return 0
  fi
  ! exists gcloud app services describe default --project="$project" || return 0
  local folder=$scratch/stub
  mkdir "$folder"
  printf '%s\n' '{ "name": "stub", "private": true }' >"$folder/package.json"
  printf '%s\n' "require('node:http').createServer((_, response) => response.writeHead(503).end()).listen(process.env.PORT);" >"$folder/index.js"
  printf '%s\n' "runtime: $runtime" 'service: default' 'entrypoint: node index.js' 'automatic_scaling:' '  max_instances: 1' \
    'env_variables:' '  PUBSUB_GUARANTEES_STUB: "1"' >"$folder/app.yaml"
  # The first version of a service gets its traffic without a promotion.
  run gcloud app deploy "$folder/app.yaml" --project="$project" --version=pubsub-guarantees-stub --no-promote --quiet \
    --service-account="republisher-run@$domain"
}

# Prints the IDs of the service's versions, newest first. Prints nothing if the service does not exist.
list_versions() { # filter
  value gcloud app versions list --service="$service" --project="$project" --filter="$1" --sort-by=~version.createTime --format='value(id)'
}

# Prints republisher, stub or other. The stub is the placeholder in a new app's default service.
kind_of_version() { # ID
  local found
  # A list of versions omits their variables.
  found=";$(value gcloud app versions describe "$1" --service="$service" --project="$project" --format='value(envVariables)');"
  if [[ "$found" == *';ALLOWED_TOPICS='* && "$found" == *';DEAD_LETTER_TOPIC='* ]]; then
    printf republisher
  elif [[ "$found" == *';PUBSUB_GUARANTEES_STUB=1;'* ]]; then
    printf stub
  else
    printf other
  fi
}

# Prints the ALLOWED_TOPICS of each serving version.
app_engine_topics() {
  local ids id found
  ids=$(list_versions 'traffic_split>0')
  for id in $ids; do
    found=";$(value gcloud app versions describe "$id" --service="$service" --project="$project" --format='value(envVariables)')"
    [[ "$found" == *';ALLOWED_TOPICS='* ]] || continue
    found=${found#*;ALLOWED_TOPICS=}
    printf '%s\n' "${found%%;*}"
  done
}

# A deployment moves all of the service's traffic to the republisher, and --destroy deletes the service.
check_service_is_ours() {
  local ids id kind
  ids=$(list_versions 'traffic_split>0')
  for id in $ids; do
    kind=$(kind_of_version "$id")
    [ "$kind" = other ] || continue
    [ -z "$destroy" ] || stop "The App Engine service $service runs another program (version $id), so nothing was removed. To keep it and remove the rest, use --app-engine-service default."
    stop "The App Engine service $service runs another program (version $id), and the republisher would take its traffic. Choose another --app-engine-service."
  done
}

# An app can have at most 210 versions. A few are kept for a rollback.
delete_old_versions() {
  local ids id kind idle=() spare=4
  ids=$(list_versions 'traffic_split=0')
  [ "$(wc -w <<<"$ids")" -gt "$spare" ] || return 0
  for id in $ids; do
    kind=$(kind_of_version "$id")
    [ "$kind" != republisher ] || idle+=("$id")
  done
  [ ${#idle[@]} -gt "$spare" ] || return 0
  set -- gcloud app versions delete "${idle[@]:spare}" --service="$service" --project="$project" --quiet
  shown "$@"
  retry "$@" || warn "Cannot delete old versions of the republisher: ${failure%%$'\n'*}"
}
