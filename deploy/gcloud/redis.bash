# shellcheck shell=bash
# Deploys Memorystore for Redis (--redis), and stores its address, password and certificates in Secret Manager.

# The value is never printed or passed as an argument.
secret() { # ID, value
  exists gcloud secrets describe "$1" --project="$project" ||
    run gcloud secrets create "$1" --project="$project" --replication-policy=automatic
  local known=''
  if [ -z "$dry" ]; then known=$(value gcloud secrets versions access latest --secret="$1" --project="$project"); fi
  if [ -z "$dry" ] && [ "$known" = "$2" ]; then return 0; fi
  shown gcloud secrets versions add "$1" --project="$project" --data-file=-
  [ -n "$dry" ] || printf '%s' "$2" | gcloud secrets versions add "$1" --project="$project" --data-file=- ||
    stop "Cannot add a version to the secret $1."
}

# Adds to the caller's `settings` and `reaches`.
reach_redis() { # account's ID
  local id
  for id in guarantees-redis-url guarantees-redis-ca; do
    run gcloud secrets add-iam-policy-binding "$id" --project="$project" \
      --member="serviceAccount:$1@$domain" --role=roles/secretmanager.secretAccessor --format=none
  done
  settings+=(NODE_EXTRA_CA_CERTS=/etc/redis/ca.pem)
  reaches=(
    --network="${redis%%:*}" --subnet="${redis#*:}" --direct-vpc-egress=private-ranges-only
    --set-secrets="REDIS_URL=guarantees-redis-url:latest,/etc/redis:/ca.pem=guarantees-redis-ca:latest"
  )
}

if [ -n "$redis" ]; then
  if exists gcloud redis instances describe guarantees --project="$project" --region="$region"; then
    run gcloud redis instances update guarantees --project="$project" --region="$region" --enable-auth \
      --update-redis-config=maxmemory-policy=noeviction
  else
    run gcloud redis instances create guarantees --project="$project" --region="$region" --tier=standard --size=1 \
      --redis-version=redis_7_2 --network="projects/$project/global/networks/${redis%%:*}" --connect-mode=direct-peering \
      --enable-auth --transit-encryption-mode=server-authentication --redis-config=maxmemory-policy=noeviction
  fi
  url='' certificates=''
  if [ -z "$dry" ]; then
    of=(guarantees --project="$project" --region="$region")
    address=$(value gcloud redis instances describe "${of[@]}" --format='value[separator=":"](host,port)')
    password=$(value gcloud redis instances get-auth-string "${of[@]}" --format='value(authString)')
    certificates=$(value gcloud redis instances describe "${of[@]}" --flatten='serverCaCerts[]' --format='value(serverCaCerts.cert)')
    if [ -z "$address" ] || [ -z "$password" ] || [ -z "$certificates" ]; then stop 'gcloud did not return the address, password and certificates of the Redis instance.'; fi
    url="rediss://:$password@$address"
  fi
  secret guarantees-redis-url "$url"
  secret guarantees-redis-ca "$certificates"
fi
