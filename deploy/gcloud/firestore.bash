# shellcheck shell=bash
# Deploys the Firestore database. Only queried fields are indexed, and collections that expire get a TTL policy.

has_daily_backups() {
  exists gcloud firestore backups schedules list --database="$database" --project="$project" --format=json &&
    [[ "$output" == *'"dailyRecurrence"'* ]]
}

if [ -n "$new_database" ]; then
  exists gcloud firestore databases describe --database="$database" --project="$project" ||
    run gcloud firestore databases create --database="$database" --project="$project" --location="$region" \
      --type=firestore-native --delete-protection
  # Firestore allows one daily schedule, and an operator's own schedule must stay as it is.
  if [ -n "$backups" ] && ! has_daily_backups; then
    run gcloud firestore backups schedules create --database="$database" --project="$project" \
      --recurrence=daily --retention=7d --format=none
  fi
fi

index() { # collection's suffix, field, then the order of each of its indexes
  local orders=("${@:3}") how=(--disable-indexes)
  # Of the collection, which is the only scope that gcloud makes here.
  [ $# -eq 2 ] || how=("${orders[@]/#/--index=order=}")
  how=("${how[@]/order=contains/array-config=contains}")
  run gcloud firestore indexes fields update "$2" --project="$project" --database="$database" \
    --collection-group="$prefix-$1" "${how[@]}" --async --format=none
}

expiry() {
  run gcloud firestore fields ttls update expiresAt --project="$project" --database="$database" \
    --collection-group="$prefix-$1" --enable-ttl --async --format=none
}

model_fields
