# shellcheck shell=bash
# Deploys the queues and the republisher.

# This queue gives up after five attempts, because the sweep makes up for a lost task.
# It runs 100 tasks at once, as in the stack module, because it wakes only functions.
if [ ${#streams[@]} -gt 0 ]; then
  queue "$wake_queue" --max-dispatches-per-second=500 --max-concurrent-dispatches=100 --max-attempts=5 \
    --min-backoff=1s --max-backoff=10s --max-doublings=3
fi

if [ -n "$delayed" ]; then
  for id in ${queues//,/ }; do
    queue "$id" --max-dispatches-per-second=500 --max-concurrent-dispatches=1000 --max-attempts=-1 \
      --min-backoff=1s --max-backoff=300s --max-doublings=8 --log-sampling-ratio=0.01
  done

  account republisher-run 'Runs the republisher'
  topic_grant republisher-dead-letters "serviceAccount:republisher-run@$domain" roles/pubsub.publisher
  for name in "${targets[@]}" "${returns[@]}"; do
    topic_grant "$name" "serviceAccount:republisher-run@$domain" roles/pubsub.publisher
  done
  database_grant republisher-run republisher
  queue_grants republisher-run roles/cloudtasks.enqueuer
  mapfile -t allowed < <(printf '%s\n' "${targets[@]}" "${returns[@]}" "${kept_topics[@]}" | LC_ALL=C sort -u)
  settings=(
    "ALLOWED_TOPICS=$(joined , "${allowed[@]}")" "COLLECTION_PREFIX=$prefix" DEAD_LETTER_TOPIC=republisher-dead-letters
    "DELAY_QUEUES=$queue_names" "FIRESTORE_DATABASE=$database"
  )
  settings+=("MAX_BYTES_IN_FLIGHT=${defaults[bytes_in_flight_${republisher/-/_}]}" 'NODE_OPTIONS=--max-semi-space-size=8 --max-old-space-size=256')
  if [ "$republisher" = app-engine ]; then
    # Creating a task for App Engine needs one permission, and no predefined role is that small.
    exists gcloud iam roles describe republisher_tasks --project="$project" ||
      run gcloud iam roles create republisher_tasks --project="$project" --title='Makes tasks for the republisher' \
        --permissions=appengine.applications.get --format=none
    caller_grants republisher-run
    app_engine_build_grants
    deploy_stub
    # App Engine reads variables only from app.yaml, so they are added to a copy of the packaged folder.
    if [ -n "$dry" ]; then
      copy=REPUBLISHER_COPY
      version=version
      printf '# app.yaml: service: %s\n' "$service"
      printf '# app.yaml: %s\n' "${settings[@]}" "$allocator"
    else
      copy=$scratch/republisher
      mkdir "$copy"
      cp -R "$packages/republisher/." "$copy"
      sed -i.orig -e "s/^service: .*/service: $service/" -e "s/^runtime: .*/runtime: $runtime/" "$copy/app.yaml"
      rm "$copy/app.yaml.orig"
      {
        printf 'env_variables:\n'
        for setting in "${settings[@]}" "$allocator"; do printf '  %s: "%s"\n' "${setting%%=*}" "${setting#*=}"; done
      } >>"$copy/app.yaml"
      # --destroy deletes the account, but cannot delete the default service. A new account with the same address is
      # another identity, so it gets a new version.
      retry read_account_id "republisher-run@$domain" || stop "Cannot read the republisher's account: $failure"
      account_id=$output
      version=v$(cd "$copy" && { find . -type f -print0 | sort -z | xargs -0 cat && printf '%s' "$account_id"; } | sha256sum | cut -c1-12)
    fi
    if exists gcloud app versions describe "$version" --service="$service" --project="$project"; then
      run gcloud app services set-traffic "$service" --splits="$version=1" --project="$project" --quiet
    else
      run gcloud app deploy "$copy/app.yaml" --project="$project" --version="$version" --promote --no-stop-previous-version --quiet \
        --service-account="republisher-run@$domain"
    fi
    [ -n "$dry" ] || delete_old_versions
  else
    account republisher-caller 'Cloud Tasks calls the republisher as this account'
    caller_grants republisher-run
    settings+=("GOOGLE_CLOUD_PROJECT=$project" "OIDC_AUDIENCE=$republisher_url" "OIDC_SERVICE_ACCOUNT=republisher-caller@$domain")
    run gcloud run deploy republisher --project="$project" --region="$region" --source="$packages/republisher" --quiet \
      --build-service-account="projects/$project/serviceAccounts/$build_account" \
      --service-account="republisher-run@$domain" --no-allow-unauthenticated --ingress="$ingress" \
      --concurrency=80 --cpu=1 --memory=512Mi --min-instances=0 --max-instances=10 --timeout=120s \
      --set-custom-audiences="$republisher_url" --set-env-vars="^;^$(joined ';' "${settings[@]}" "$allocator")"
    # After a rollback, a new revision gets no traffic by itself.
    run gcloud run services update-traffic republisher --project="$project" --region="$region" --to-latest --format=none
    invoker republisher republisher-caller
  fi
  describe_republisher "${settings[@]}"
fi
