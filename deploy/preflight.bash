# shellcheck shell=bash
# Checks the tools, the project, the permissions and existing resources before anything is changed.

read_project_number() {
  number=$(gcloud projects describe "$project" --format='value(projectNumber)') || stop "the project $project cannot be read"
}

check_active_project() {
  local active
  command -v gcloud >/dev/null || stop 'gcloud is not on the path: https://cloud.google.com/sdk/docs/install'
  attempt gcloud config get-value project || stop_after gcloud config get-value project
  active=$output
  [ "$active" = "$project" ] || stop "the active project is ${active:-not set}, not $project; run: gcloud config set project $project"
  read_project_number
}

check_tools() {
  command -v curl >/dev/null || stop 'curl is not on the path; the permissions are asked for with it'
  command -v sha256sum >/dev/null || stop 'sha256sum is not on the path (coreutils)'
  release=$(gcloud version) || stop 'gcloud version failed'
  for component in alpha beta; do
    grep -q "^$component " <<<"$release" || stop "gcloud has no $component commands; run: gcloud components install $component"
  done
  if [ -n "$redis" ]; then # --direct-vpc-egress of gcloud functions deploy
    sdk=$(sed -n 's/^Google Cloud SDK \([0-9]*\)\..*/\1/p' <<<"$release")
    [ "${sdk:-0}" -ge 558 ] || stop "gcloud is ${sdk:-of an unknown version}; --redis needs 558 or later; run: gcloud components update"
  fi
}

check_packages() {
  [ -f "$packages/functions/package.json" ] || stop "$packages/functions is not there; run: npm run package"
  [ -z "$delayed" ] || [ -f "$packages/republisher/package.json" ] || stop "$packages/republisher is not there; run: npm run package"
  for name in "${sagas[@]}"; do
    file=$packages/functions/$(module_of "$name")
    [ -f "$file" ] || stop "$file is not there, and $name has no sagas without; run: npm run package -- --sagas FILE"
  done
}

enable_services() {
  enabled=$(list gcloud services list --enabled --project="$project" --format='value(config.name)')
  missing=()
  for api in "${services[@]}"; do
    [[ $'\n'"$enabled"$'\n' == *$'\n'"$api.googleapis.com"$'\n'* ]] || missing+=("$api.googleapis.com")
  done
  if [ ${#missing[@]} -gt 0 ] && [ -z "$enable" ]; then
    stop "APIs are not enabled: ${missing[*]}; add --enable-services, or run: gcloud services enable ${missing[*]}"
  fi
  [ ${#missing[@]} -eq 0 ] || run gcloud services enable "${missing[@]}" --project="$project"
}

# gcloud has no command that tests permissions on a project.
test_permissions() { # permissions
  local asked reply endpoint=${CLOUDSDK_API_ENDPOINT_OVERRIDES_CLOUDRESOURCEMANAGER:-https://cloudresourcemanager.googleapis.com/}
  printf -v asked '"%s",' "$@"
  reply=$(printf 'Authorization: Bearer %s\n' "$token" |
    curl -sS --max-time 60 -X POST -H @- -H 'Content-Type: application/json' -d "{\"permissions\":[${asked%,}]}" \
      "${endpoint%/}/v1/projects/$project:testIamPermissions") || return 1
  if [[ "$reply" == *'"error"'* || "$reply" == '<'* ]]; then
    printf '%s\n' "$reply" >&2
    return 1
  fi
  printf '%s' "$reply"
}

# Roles have either of two permissions for indexes. Each gets its own request, because one unknown name fails a request.
can_update_indexes() {
  local permission
  for permission in datastore.schemas.update datastore.indexes.update; do
    if retry test_permissions "$permission"; then
      if [[ "$output" == *"\"$permission\""* ]]; then return 0; fi
    elif [[ "$failure" != *INVALID_ARGUMENT* ]]; then
      stop "cannot test your permissions: $failure"
    fi
  done
  return 1
}

check_permissions() {
  permissions=(
    cloudbuild.builds.create cloudfunctions.functions.create cloudfunctions.functions.update datastore.databases.get
    iam.serviceAccounts.actAs iam.serviceAccounts.create iam.serviceAccounts.list iam.serviceAccounts.setIamPolicy
    pubsub.subscriptions.create pubsub.subscriptions.setIamPolicy pubsub.subscriptions.update
    pubsub.topics.attachSubscription pubsub.topics.create pubsub.topics.setIamPolicy
    resourcemanager.projects.setIamPolicy run.services.setIamPolicy serviceusage.services.use
  )
  [ -z "$new_database" ] || permissions+=(datastore.databases.create)
  [ -z "$enable" ] || permissions+=(serviceusage.services.enable)
  [ -z "$monitoring" ] || permissions+=(monitoring.alertPolicies.create monitoring.dashboards.create)
  if [ -n "$delayed" ] || [ ${#streams[@]} -gt 0 ]; then
    permissions+=(cloudscheduler.jobs.create cloudscheduler.jobs.update cloudtasks.queues.create cloudtasks.queues.setIamPolicy cloudtasks.queues.update)
  fi
  [ ${#triggers[@]} -eq 0 ] || permissions+=(eventarc.triggers.create eventarc.triggers.update)
  if [ ${#outbox[@]} -gt 0 ] || [ -n "$desk" ]; then permissions+=(cloudscheduler.jobs.create cloudscheduler.jobs.update); fi
  [ -z "$redis" ] || permissions+=(redis.instances.create redis.instances.getAuthString redis.instances.update secretmanager.secrets.create secretmanager.secrets.setIamPolicy secretmanager.versions.access secretmanager.versions.add)
  if [ -n "$delayed" ]; then
    if [ "$republisher" = app-engine ]; then permissions+=(iam.roles.create appengine.services.update appengine.versions.create); else permissions+=(run.services.create run.services.update); fi
  fi
  token=$(gcloud auth print-access-token) || stop 'gcloud has no credentials; run: gcloud auth login'
  retry test_permissions "${permissions[@]}" || stop "cannot test your permissions: $failure"
  granted=$output
  lacking=()
  for permission in "${permissions[@]}"; do
    [[ "$granted" == *"\"$permission\""* ]] || lacking+=("$permission")
  done
  can_update_indexes || lacking+=('datastore.schemas.update (or datastore.indexes.update)')
  [ ${#lacking[@]} -eq 0 ] || stop "you lack permissions on $project: ${lacking[*]}; docs/deploy.md names the roles"
}

check_required_resources() {
  if [ -n "$delayed" ] && [ "$republisher" = app-engine ]; then
    location=$(value gcloud app describe --project="$project" --format='value(locationId)')
    [ -n "$location" ] ||
      stop "the project has no App Engine app; run: gcloud app create --region=REGION (once, it cannot be undone), or use --republisher cloud-run"
    # App Engine says europe-west and us-central where the others say europe-west1 and us-central1.
    case "$location" in europe-west | us-central) location=${location}1 ;; esac
    [ "$location" = "$region" ] || stop "the App Engine app is in $location, and the queues must be there too; use --region $location, or --republisher cloud-run"
    if [ "$service" != default ]; then
      exists gcloud app services describe default --project="$project" ||
        stop "the app has no service yet, and the first must be the default one; use --app-engine-service default"
    fi
  fi
  if [ -z "$new_database" ]; then
    exists gcloud firestore databases describe --database="$database" --project="$project" || stop "the database $database is not there; leave --existing-database out"
  fi
  if [ -z "$new_topics" ]; then
    for topic in "${topics[@]}"; do
      exists gcloud pubsub topics describe "$topic" --project="$project" || stop "the topic $topic is not there; leave --existing-topics out"
    done
  fi

  for name in "${!outbox[@]}"; do
    for topic in ${outbox[$name]}; do
      if [[ " ${topics[*]} " == *" $topic "* ]]; then continue; fi
      exists gcloud pubsub topics describe "$topic" --project="$project" || stop "--outbox: the topic $topic is not there"
    done
  done
}

same_topic() { # subscription, topic
  local found
  found=$(value gcloud pubsub subscriptions describe "$1" --project="$project" --format='value(topic.basename())')
  [ -z "$found" ] || [ "$found" = "$2" ] || stop "the subscription $1 is of the topic $found, not $2, which cannot be changed; give the function another name, or delete the subscription once it is empty"
}

# An existing resource with one of the deployment's names must already have the settings that cannot be changed.
check_existing_resources() {
  mode=$(value gcloud firestore databases describe --database="$database" --project="$project" --format='value[separator=" "](type,databaseEdition)')
  case "$mode" in
    '' | FIRESTORE_NATIVE | 'FIRESTORE_NATIVE '*STANDARD | 'FIRESTORE_NATIVE ') ;;
    *) stop "the database $database is $mode, and must be in Native mode, Standard edition; use another --database" ;;
  esac
  for function in "${functions[@]}"; do
    IFS=: read -r name kind source target <<<"$function"
    same_topic "$name-push" "$source"
    same_topic "$name-dead-letters" "$name-dead-letters"
    ! has_return_topic "$name" || same_topic "$name-return" "$name-return"
    generation=$(value gcloud functions describe "$name" --project="$project" --region="$region" --format='value(environment)')
    [ "$generation" != GEN_1 ] || stop "the function $name is one of the first generation; give it another name"
  done
  [ -z "$delayed" ] || same_topic republisher-dead-letters republisher-dead-letters
  if [ -n "$redis" ]; then
    exists gcloud compute networks subnets describe "${redis#*:}" --project="$project" --region="$region" ||
      stop "the subnetwork ${redis#*:} is not there in $region"
    mode=$(value gcloud redis instances describe guarantees --project="$project" --region="$region" --format='value[separator=" "](transitEncryptionMode,authorizedNetwork.basename())')
    [ -z "$mode" ] || [ "$mode" = "SERVER_AUTHENTICATION ${redis%%:*}" ] ||
      stop "the Redis instance guarantees has $mode, and must have SERVER_AUTHENTICATION ${redis%%:*}, which cannot be changed; delete it, or use another project"
  fi
}

preflight() {
  check_active_project
  check_tools
  check_packages
  # The only change before the checks end: the remaining checks need the APIs.
  enable_services
  check_permissions
  check_required_resources
  check_existing_resources
  list_accounts
}
