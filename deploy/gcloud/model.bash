# shellcheck shell=bash
# Generated from shared/src/config by `npm run generate`. Do not edit.

declare -A patterns=(
  [region]='^[a-z]+-[a-z]+[0-9]+$'
  [database]='^(\(default\)|[a-z][a-z0-9-]{2,61}[a-z0-9])$'
  [prefix]='^[A-Za-z][A-Za-z0-9-]{0,99}$'
  [service]='^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$'
  [name]='^[a-z][a-z0-9-]{1,18}[a-z0-9]$'
  [kind]='^(dedup|delay|fifo|pipeline|saga)$'
  [topic]='^[A-Za-z][A-Za-z0-9._~+%-]{2,254}$'
  [filter]='^[^[:space:]](.{0,254}[^[:space:]])?$'
  [email]='^[A-Za-z0-9._%+'\''-]+@[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)+$'
  [reserved_address]='[@.](example\.(com|net|org)|example|invalid|localhost|test)$'
)

declare -A defaults=(
  [database]=pubsub-guarantees
  [prefix]=pubsub-guarantees
  [service]=republisher
  [delay_queue]=delay
  [wake_queue]=wake
  [variables_dedup]='HANDLER_TIMEOUT=60s;LOG_LEVEL=info;STRICT_ATTRIBUTES=harmful;CHECK_WINDOWS=on;FUNCTION_TIMEOUT=70s;DEDUP_LEASE=30s;DEDUP_RETENTION=691200s'
  [message_retention_dedup]=2678400
  [attempts_dedup]=''
  [variables_delay]='HANDLER_TIMEOUT=60s;LOG_LEVEL=info;STRICT_ATTRIBUTES=harmful;CHECK_WINDOWS=on;FUNCTION_TIMEOUT=70s;DELAY_LEDGER=keys;DELAY_PAYLOADS=on'
  [message_retention_delay]=2678400
  [attempts_delay]=''
  [variables_fifo]='HANDLER_TIMEOUT=60s;LOG_LEVEL=info;STRICT_ATTRIBUTES=harmful;CHECK_WINDOWS=on;FUNCTION_TIMEOUT=70s;ORDER_LEASE=60s'
  [message_retention_fifo]=2678400
  [attempts_fifo]=''
  [variables_pipeline]='HANDLER_TIMEOUT=60s;LOG_LEVEL=info;STRICT_ATTRIBUTES=harmful;CHECK_WINDOWS=on;FUNCTION_TIMEOUT=70s;DEDUP_LEASE=30s;DEDUP_RETENTION=691200s;ORDER_LEASE=60s;DELAY_LEDGER=keys;DELAY_PAYLOADS=on'
  [message_retention_pipeline]=2678400
  [attempts_pipeline]=''
  [variables_saga]='HANDLER_TIMEOUT=60s;LOG_LEVEL=info;STRICT_ATTRIBUTES=harmful;CHECK_WINDOWS=on;FUNCTION_TIMEOUT=70s;DEDUP_LEASE=30s;DEDUP_RETENTION=691200s;DELAY_LEDGER=keys;DELAY_PAYLOADS=on'
  [message_retention_saga]=604800
  [attempts_saga]=100
  [function_timeout]=70
  [ack_deadline]=90
  [minimum_backoff]=10
  [maximum_backoff]=600
  [changes_filter]='attributes:scheduleKey'
  [changes_filter_bytes]=256
  [changes_ack_deadline]=90
  [changes_retention]=604800
  [changes_backoff]=10
  [cpu]=1
  [concurrency]=80
  [max_instances]=20
  [memory]=512Mi
  [bytes_in_flight_512Mi]=73819750
  [bytes_in_flight_1Gi]=181193932
  [bytes_in_flight_2Gi]=395942297
  [bytes_in_flight_4Gi]=825439027
  [bytes_in_flight_app_engine]=43245568
  [bytes_in_flight_cloud_run]=73819750
)

# From deploy/src/deploy/google/transient-errors.ts.
transient_errors=(
  '(error |http |status=.)429|(quota|resource_exhausted).*per minute'
  'rate limit exceeded|(, |reason[^a-z]+)(user)?rate_?limit_?exceeded'
  'could not create bucket gcf-v2-sources'
  'cross-transaction contention|too much contention|underlying data changed|concurrent database changes'
  'concurrent policy changes|operation is already in progress|operationinprogress|sync mutate calls'
  'another activation or deactivation is in progress|encountered internal error.*160009'
  'failed to create topic.*retry this operation'
  'service account [^ ]+ (does not exist|was not found)'
  'role .projects[^ ]+ does not exist in the resource'
  'api has not been used in project'
  'permission denied on secret'
  'missing permission on the build service account|access to bucket [^ ]+ denied'
  '(build (failed|ended)|cloud build|resolve source).*(does not have .*access|permission [^ ]+ denied)'
  'unable to retrieve the repository metadata|eventarc service agent'
  'unable to retrieve p4sa|service account is missing required iam permissions'
  'service agent .*must have permission to read the image.*(gcf-artifacts|cloud-run-source-deploy|pkg.dev[^ ]*[/]pubsub-guarantees)'
  'build failed.*(an unexpected error occurred|check build logs for details)'
  'build (ended with|failed with status:?|[^ ]+ status:) expired'
  '((standardappversion|servicesplittraffic): error code |gcloud[.]app[.].*error response: .)13'
  'database id .* is not available.*retry in'
)
permanent_error='service accounts (on|per) project'
unready_error='caller does not have permission|oidc_token::service_account_email|not_found: |googleapi: error 404|resource not found'
unready_retries=5
backoff_seconds=(5 10 15 30 60 60 60 120 120 120)

# From deploy/src/deploy/regions.ts.
scheduler_regions='asia-east1 asia-east2 asia-northeast1 asia-northeast2 asia-northeast3 asia-south1 asia-south2 asia-southeast1 asia-southeast2 asia-southeast3 australia-southeast1 europe-central2 europe-west1 europe-west12 europe-west2 europe-west3 europe-west4 europe-west6 europe-west8 europe-west9 me-central1 me-central2 me-west1 northamerica-northeast1 northamerica-northeast2 southamerica-east1 us-central1 us-east1 us-east4 us-south1 us-west1 us-west2 us-west3 us-west4'

model_variables() {
  variable SELECT_DEDUP_ID select.dedupId list '^(attribute:.+|body:(/([^~]|~[01])*)?|orderingKey|value:.+)$' '' 'Use attribute:NAME, body: with a JSON Pointer such as body:/order/id, orderingKey or value:TEXT, a JSON array of these, or firstOf with two or more of these'
  variable SELECT_DELAY select.delay selector '^(attribute:.+|body:(/([^~]|~[01])*)?|orderingKey|value:.+)$' '' 'Use one selector: attribute:NAME, body: with a JSON Pointer such as body:/order/id, orderingKey or value:TEXT. For fallbacks, use firstOf with two or more of these'
  variable SELECT_DELIVER_AT select.deliverAt selector '^(attribute:.+|body:(/([^~]|~[01])*)?|orderingKey|value:.+)$' '' 'Use one selector: attribute:NAME, body: with a JSON Pointer such as body:/order/id, orderingKey or value:TEXT. For fallbacks, use firstOf with two or more of these'
  variable SELECT_SCHEDULE_KEY select.scheduleKey list '^(attribute:.+|body:(/([^~]|~[01])*)?|orderingKey|value:.+)$' '' 'Use attribute:NAME, body: with a JSON Pointer such as body:/order/id, orderingKey or value:TEXT, a JSON array of these, or firstOf with two or more of these'
  variable SELECT_SEQUENCE select.sequence selector '^(attribute:.+|body:(/([^~]|~[01])*)?|orderingKey|value:.+)$' '' 'Use one selector: attribute:NAME, body: with a JSON Pointer such as body:/order/id, orderingKey or value:TEXT. For fallbacks, use firstOf with two or more of these'
  variable SELECT_SEQUENCE_KEY select.sequenceKey list '^(attribute:.+|body:(/([^~]|~[01])*)?|orderingKey|value:.+)$' '' 'Use attribute:NAME, body: with a JSON Pointer such as body:/order/id, orderingKey or value:TEXT, a JSON array of these, or firstOf with two or more of these'
  variable SELECT_ON_MISSING select.onMissing single '^(deadLetter|continue)$' '' 'Use one of deadLetter, continue'
  variable EXPIRE_AFTER expire.after single '^[1-9][0-9]{0,8}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable EXPIRE_ON_EXPIRED expire.onExpired single '^(deadLetter|ack)$' '' 'Use one of deadLetter, ack'
  variable DEBOUNCE_KEY debounce.key list '^(attribute:.+|body:(/([^~]|~[01])*)?|orderingKey|value:.+)$' '' 'Use attribute:NAME, body: with a JSON Pointer such as body:/order/id, orderingKey or value:TEXT, a JSON array of these, or firstOf with two or more of these'
  variable DEBOUNCE_WAIT debounce.wait single '^[1-9][0-9]{0,8}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable DEBOUNCE_MAX_WAIT debounce.maxWait single '^[1-9][0-9]{0,8}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable DEBOUNCE_ON_MISSING debounce.onMissing single '^(deadLetter|continue)$' '' 'Use one of deadLetter, continue'
  variable LATEST_KEY latest.key list '^(attribute:.+|body:(/([^~]|~[01])*)?|orderingKey|value:.+)$' '' 'Use attribute:NAME, body: with a JSON Pointer such as body:/order/id, orderingKey or value:TEXT, a JSON array of these, or firstOf with two or more of these'
  variable LATEST_VERSION latest.version selector '^(attribute:.+|body:(/([^~]|~[01])*)?|orderingKey|value:.+)$' '' 'Use one selector: attribute:NAME, body: with a JSON Pointer such as body:/order/id, orderingKey or value:TEXT. For fallbacks, use firstOf with two or more of these'
  variable LATEST_RETENTION latest.retention single '^[1-9][0-9]{0,8}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable LATEST_ON_MISSING latest.onMissing single '^(deadLetter|continue)$' '' 'Use one of deadLetter, continue'
  variable LATEST_ON_TIE latest.onTie single '^(deadLetter|lastPublished)$' '' 'Use one of deadLetter, lastPublished'
  variable HANDLER_TIMEOUT env.HANDLER_TIMEOUT single '^[1-9][0-9]{0,11}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable LOG_LEVEL env.LOG_LEVEL single '^(info|debug)$' '' 'Use one of info, debug'
  variable STRICT_ATTRIBUTES env.STRICT_ATTRIBUTES single '^(harmful|on|off)$' '' 'Use one of harmful, on, off'
  variable CHECK_WINDOWS env.CHECK_WINDOWS single '^(on|off|enforce)$' '' 'Use one of on, off, enforce'
  variable MAX_BYTES_IN_FLIGHT env.MAX_BYTES_IN_FLIGHT single '' '1048576 73819750' 'Use an integer from 1048576 to 73819750. For a higher limit, remove it and raise memory'
  variable PUBLISHER_REPEATS_WITHIN env.PUBLISHER_REPEATS_WITHIN single '^(0|[1-9][0-9]{0,11})[smhd]$' '' 'Use an integer with a unit, such as 90s, 15m, 12h or 8d'
  variable DEDUP_LEASE env.DEDUP_LEASE single '^[1-9][0-9]{0,11}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable DEDUP_RETENTION env.DEDUP_RETENTION single '^[1-9][0-9]{0,11}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable DEDUP_ON_CONFLICT env.DEDUP_ON_CONFLICT single '^(deadLetter|ack|process)$' '' 'Use one of deadLetter, ack, process'
  variable DEDUP_ON_STORE_UNAVAILABLE env.DEDUP_ON_STORE_UNAVAILABLE single '^(retry|process)$' '' 'Use one of retry, process'
  variable ORDER_LEASE env.ORDER_LEASE single '^[1-9][0-9]{0,11}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable ORDER_START env.ORDER_START single '^(counter|lowest|0|[1-9][0-9]{0,14})$' '0 999999999999999' 'Use an integer from 0, counter or lowest'
  variable ORDER_MAX_ATTEMPTS env.ORDER_MAX_ATTEMPTS single '^[1-9][0-9]{0,14}$' '1 999999999999999' 'Use an integer from 1'
  variable ORDER_ON_POISON env.ORDER_ON_POISON single '^(block|skip)$' '' 'Use one of block, skip'
  variable ORDER_ON_GAP env.ORDER_ON_GAP single '^(wait|skip)$' '' 'Use one of wait, skip'
  variable ORDER_GAP_TIMEOUT env.ORDER_GAP_TIMEOUT single '^[1-9][0-9]{0,11}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable ORDER_ON_UNKNOWN_STALE env.ORDER_ON_UNKNOWN_STALE single '^(deadLetter|ack)$' '' 'Use one of deadLetter, ack'
  variable ORDER_SCOPE env.ORDER_SCOPE single '^(source|consumer)$' '' 'Use one of source, consumer'
  variable DELAY_LEDGER env.DELAY_LEDGER single '^(keys|all|off)$' '' 'Use one of keys, all, off'
  variable DELAY_PAYLOADS env.DELAY_PAYLOADS single '^(on|off)$' '' 'Use one of on, off'
  variable DELAY_SPREAD env.DELAY_SPREAD single '^(0|[1-9][0-9]{0,11})[smhd]$' '' 'Use an integer with a unit, such as 90s, 15m, 12h or 8d'
  variable REPUBLISHER_OUTAGE env.REPUBLISHER_OUTAGE single '^(0|[1-9][0-9]{0,11})[smhd]$' '' 'Use an integer with a unit, such as 90s, 15m, 12h or 8d'
  variable OUTBOX env.OUTBOX single '^(off|on)$' '' 'Use one of off, on'
  variable OUTBOX_SHARDS env.OUTBOX_SHARDS single '^[1-9][0-9]{0,2}$' '1 256' 'Use an integer from 1 to 256'
  variable OUTBOX_RETENTION env.OUTBOX_RETENTION single '^[1-9][0-9]{0,11}[smhd]$' '' 'Use an integer above 0 with a unit, such as 90s, 15m, 12h or 8d'
  variable COUNTER_SCOPE env.COUNTER_SCOPE single '^[^[:space:]](.*[^[:space:]])?$' '' 'Use one line of text, without control characters or outer spaces'
  variable NODE_OPTIONS env.NODE_OPTIONS single '^[^[:space:]](.*[^[:space:]])?$' '' 'Use one line of text, without control characters or outer spaces'
  variable 'OTEL_*' env.other single '^[^[:space:]](.*[^[:space:]])?$' '' 'Use one line of text, without control characters or outer spaces'
}

model_rules() {
  rule error 'select.delay select.deliverAt select.scheduleKey' 'kind=dedup' '' '' 'does not apply to the kind dedup, only to delay, pipeline. Remove it'
  rule error 'select.sequence select.sequenceKey env.ORDER_LEASE env.ORDER_START env.ORDER_MAX_ATTEMPTS env.ORDER_ON_POISON env.ORDER_ON_GAP env.ORDER_GAP_TIMEOUT env.ORDER_ON_UNKNOWN_STALE env.ORDER_SCOPE' 'kind=dedup' '' '' 'does not apply to the kind dedup, only to fifo, pipeline. Remove it'
  rule error debounce 'kind=dedup' '' '' 'does not apply to the kind dedup, only to delay. Remove it'
  rule error 'env.DELAY_LEDGER env.DELAY_PAYLOADS' 'kind=dedup' '' '' 'does not apply to the kind dedup, only to delay, pipeline, saga. Remove it'
  rule error 'env.DELAY_SPREAD env.REPUBLISHER_OUTAGE' 'kind=dedup' '' '' 'does not apply to the kind dedup, only to pipeline, saga. Remove it'
  rule error 'orderingKeys latest' 'kind=delay' '' '' 'does not apply to the kind delay, only to dedup. Remove it'
  rule error 'store env.DEDUP_ON_STORE_UNAVAILABLE' 'kind=delay' '' '' 'does not apply to the kind delay, only to dedup, pipeline. Remove it'
  rule error 'select.sequence select.sequenceKey env.ORDER_LEASE env.ORDER_START env.ORDER_MAX_ATTEMPTS env.ORDER_ON_POISON env.ORDER_ON_GAP env.ORDER_GAP_TIMEOUT env.ORDER_ON_UNKNOWN_STALE env.ORDER_SCOPE' 'kind=delay' '' '' 'does not apply to the kind delay, only to fifo, pipeline. Remove it'
  rule error 'env.DEDUP_LEASE env.DEDUP_RETENTION env.DEDUP_ON_CONFLICT' 'kind=delay' '' '' 'does not apply to the kind delay, only to dedup, pipeline, saga. Remove it'
  rule error 'env.DELAY_SPREAD env.REPUBLISHER_OUTAGE' 'kind=delay' '' '' 'does not apply to the kind delay, only to pipeline, saga. Remove it'
  rule error 'orderingKeys latest' 'kind=fifo' '' '' 'does not apply to the kind fifo, only to dedup. Remove it'
  rule error 'store env.DEDUP_ON_STORE_UNAVAILABLE' 'kind=fifo' '' '' 'does not apply to the kind fifo, only to dedup, pipeline. Remove it'
  rule error 'select.delay select.deliverAt select.scheduleKey' 'kind=fifo' '' '' 'does not apply to the kind fifo, only to delay, pipeline. Remove it'
  rule error debounce 'kind=fifo' '' '' 'does not apply to the kind fifo, only to delay. Remove it'
  rule error 'env.DEDUP_LEASE env.DEDUP_RETENTION env.DEDUP_ON_CONFLICT' 'kind=fifo' '' '' 'does not apply to the kind fifo, only to dedup, pipeline, saga. Remove it'
  rule error 'env.DELAY_LEDGER env.DELAY_PAYLOADS' 'kind=fifo' '' '' 'does not apply to the kind fifo, only to delay, pipeline, saga. Remove it'
  rule error 'env.DELAY_SPREAD env.REPUBLISHER_OUTAGE' 'kind=fifo' '' '' 'does not apply to the kind fifo, only to pipeline, saga. Remove it'
  rule error 'orderingKeys latest' 'kind=pipeline' '' '' 'does not apply to the kind pipeline, only to dedup. Remove it'
  rule error debounce 'kind=pipeline' '' '' 'does not apply to the kind pipeline, only to delay. Remove it'
  rule error 'filter select expire env.OUTBOX' 'kind=saga' '' '' 'does not apply to the kind saga, only to dedup, delay, fifo, pipeline. Remove it'
  rule error 'orderingKeys latest' 'kind=saga' '' '' 'does not apply to the kind saga, only to dedup. Remove it'
  rule error 'store env.DEDUP_ON_STORE_UNAVAILABLE' 'kind=saga' '' '' 'does not apply to the kind saga, only to dedup, pipeline. Remove it'
  rule error debounce 'kind=saga' '' '' 'does not apply to the kind saga, only to delay. Remove it'
  rule error 'env.ORDER_LEASE env.ORDER_START env.ORDER_MAX_ATTEMPTS env.ORDER_ON_POISON env.ORDER_ON_GAP env.ORDER_GAP_TIMEOUT env.ORDER_ON_UNKNOWN_STALE env.ORDER_SCOPE' 'kind=saga' '' '' 'does not apply to the kind saga, only to fifo, pipeline. Remove it'
  rule error 'debounce latest' inOrder '' '' 'cannot be combined with inOrder, because a dropped message would leave a gap. Remove one of them'
  rule error select.dedupId 'kind=subscriber' '' 'once inbox' 'has no effect without once: true'
  rule error store '' 'kind=subscriber store=redis' 'once inbox throttle' 'has no effect without once: true or throttle, because Redis holds only their records'
  rule error 'select.delay select.deliverAt select.scheduleKey' 'kind=subscriber' '' 'later debounce retry throttle' 'has no effect without later: true'
  rule error 'select.sequence select.sequenceKey' 'kind=subscriber' '' inOrder 'has no effect without inOrder: true'
  rule error select '' '' 'select.dedupId select.delay select.deliverAt select.scheduleKey select.sequence select.sequenceKey' 'has no selector. Set one, such as SELECT_DEDUP_ID, to a value like "body:/id"'
  rule error select.deliverAt select.delay '' '' 'cannot be combined with SELECT_DELAY. Remove one of them'
  rule error 'select.delay select.deliverAt select.scheduleKey' debounce '' '' 'cannot be combined with debounce, which decides when a message is due. Remove one of them'
  rule error select.sequence 'select.delay select.deliverAt select.scheduleKey' '' 'select.onMissing=continue' 'cannot be combined with a selector for delay, deliverAt or scheduleKey, because a message in a stream cannot be delayed. Put a delay function in front, or set SELECT_ON_MISSING to continue if each message has only one of the two values'
  rule error 'debounce select.scheduleKey' 'env.DELAY_LEDGER=off' '' '' 'needs the ledger. Remove DELAY_LEDGER'
  rule error latest 'env.DEDUP_ON_STORE_UNAVAILABLE=process' '' '' 'needs the store for every message. Remove DEDUP_ON_STORE_UNAVAILABLE'
  rule error latest 'env.DEDUP_STORE=redis env.DEDUP_STORE=postgres' '' '' 'needs Firestore. Remove --redis'
  rule error select.dedupId 'select.dedupId~^value:|^\[([^"]*"value:([^"\\]|\\.)*")+[^"]*$ select.dedupId~^\{.*[^\\]"value:' '' '' 'cannot be a constant, because different messages would count as duplicates. Read it from the message'
  rule error select.sequence 'select.sequence~^value:|^\[([^"]*"value:([^"\\]|\\.)*")+[^"]*$ select.sequence~^\{.*[^\\]"value:([^0]|0[^"]|0"[^,]*,)' '' '' 'cannot be a constant, because different messages would count as duplicates. Read it from the message'
  rule error orderingKeys later '' '' 'cannot be combined with later, because a message that waits in the delay queue loses its place. Remove one of them'
  rule error orderingKeys debounce '' '' 'cannot be combined with debounce, because a message that waits in the delay queue loses its place. Remove one of them'
  rule error orderingKeys retry '' '' 'cannot be combined with retry, because a message that waits in the delay queue loses its place. Remove one of them'
  rule error orderingKeys throttle '' '' 'cannot be combined with throttle, because a message that waits in the delay queue loses its place. Remove one of them'
  rule error orderingKeys inOrder '' '' 'cannot be combined with inOrder, which orders by sequence number instead. Remove one of them'
  rule error orderingKeys latest 'kind=dedup' '' 'cannot be combined with latest in a function, which forwards under LATEST_KEY instead of the ordering key. Remove one of them'
  rule error filter inOrder '' '' 'cannot be combined with inOrder, because a filtered message would leave a gap in its stream. Remove one of them'
  rule error filter 'kind=fifo kind=pipeline' '' '' 'cannot be combined with the kind fifo or pipeline, because a filtered message would leave a gap in its stream. Remove one of them'
  rule error store 'store=postgres' '' stores.postgres 'is postgres, which the file does not declare. Add postgres: { secret: SECRET_ID } under the top-level key stores. For dev only, postgres: {} is enough'
  rule error store 'store=redis' '' stores.redis 'is redis, which the file does not declare. Add redis: { secret: SECRET_ID } under the top-level key stores. For dev only, redis: {} is enough'
  rule error latest 'store=postgres store=redis' '' 'kind=subscriber' 'needs Firestore in a function. Remove store'
  rule error select.delay 'select.delay~^(\{.*[^\\]")?value:' '' 'select.delay~^(\{.*[^\\]")?value:(0|[1-9][0-9]*)(ms|s|m|h|d)?($|")' 'is a constant that no message could use. Use a duration, such as value:5m'
  rule error select.deliverAt 'select.deliverAt~^(\{.*[^\\]")?value:' '' 'select.deliverAt~^(\{.*[^\\]")?value:[0-9]{4}-' 'is a constant that no message could use. Use a time, such as value:2030-01-01T09:00:00Z'
  rule error latest.version 'latest.version~^(\{.*[^\\]")?value:' '' 'latest.version~^(\{.*[^\\]")?value:-?[0-9]' 'is a constant that no message could use. Use a number, such as value:1'
  rule error debounce.maxWait 'debounce.maxWait<debounce.wait debounce.maxWait>7d' '' '' 'must be between DEBOUNCE_WAIT and 7d'
  rule error latest.retention 'latest.retention<=30s' '' env.DEDUP_LEASE 'must be longer than the lease of 30s, or a version would be forgotten while its message is processed'
  rule error latest.retention 'latest.retention<=env.DEDUP_LEASE' '' '' 'must be longer than DEDUP_LEASE, or a version would be forgotten while its message is processed'
  rule error latest.retention 'latest.retention>36500d' '' '' 'must be at most 36500d'
  rule error expire.after 'expire.after>104249991d' '' '' 'must be at most 104249991d'
  rule error env.DEDUP_RETENTION 'env.DEDUP_RETENTION>36500d' '' '' 'must be at most 36500d'
  rule error env.OUTBOX_RETENTION 'kind=saga env.OUTBOX=on' 'env.OUTBOX_RETENTION>36500d' '' 'must be at most 36500d'
  rule error env.HANDLER_TIMEOUT 'env.HANDLER_TIMEOUT>570s' '' '' 'is too long for Pub/Sub'\''s longest ack deadline. Use at most 570s'
  rule error env.PUBLISHER_REPEATS_WITHIN 'env.PUBLISHER_REPEATS_WITHIN>104249991d' '' '' 'must be at most 104249991d'
  rule error env.DELAY_SPREAD 'env.DELAY_SPREAD>104249991d' '' '' 'must be at most 104249991d'
  rule error env.REPUBLISHER_OUTAGE 'env.REPUBLISHER_OUTAGE>104249991d' '' '' 'must be at most 104249991d'
  rule error env.OUTBOX_RETENTION 'env.OUTBOX_RETENTION>104249991d' '' '' 'must be at most 104249991d'
  rule error env.ORDER_LEASE 'env.ORDER_LEASE>11574074d' '' 'route=script' 'must be at most 11574074d'
  rule error env.ORDER_GAP_TIMEOUT 'env.ORDER_GAP_TIMEOUT>11574074d' '' 'route=script' 'must be at most 11574074d'
  rule error env.OUTBOX_RETENTION 'env.OUTBOX_RETENTION<1m' '' '' 'must be at least 1m'
  rule error env.OUTBOX_RETENTION '' '' 'kind=saga env.OUTBOX=on' 'has no effect without --outbox'
  rule error env.OUTBOX_SHARDS '' '' 'kind=saga env.OUTBOX=on' 'needs --outbox'
  rule error env.COUNTER_SCOPE '' '' 'kind=saga env.OUTBOX=on env.ORDER_START=counter' 'needs --outbox, or counter as ORDER_START'
  rule error env.DEDUP_ON_CONFLICT '' 'kind=saga env.DEDUP_ON_CONFLICT=process' '' 'cannot be process, because a saga could apply an event twice'
  rule error env.ORDER_GAP_TIMEOUT '' 'env.ORDER_ON_GAP=skip env.ORDER_GAP_TIMEOUT<60s' env.HANDLER_TIMEOUT 'must be at least the handler timeout of 60s with ORDER_ON_GAP skip, or a message could be skipped while it is being delivered'
  rule error env.ORDER_GAP_TIMEOUT '' 'env.ORDER_ON_GAP=skip env.ORDER_GAP_TIMEOUT<env.HANDLER_TIMEOUT' '' 'must be at least HANDLER_TIMEOUT with ORDER_ON_GAP skip, or a message could be skipped while it is being delivered'
  rule loss debounce.key 'debounce.key!=latest.key' '' '' 'differs from LATEST_KEY, so a burst can drop the newest version of a key. Use the same key for both'
  rule loss select.sequenceKey 'select.delay select.deliverAt select.scheduleKey' '' 'select.onMissing=continue' 'makes every message a dead letter together with a selector for delay, deliverAt or scheduleKey, because a message in a stream cannot be delayed. Remove one of them'
  rule loss latest.version 'latest.version~^value:|^\[([^"]*"value:([^"\\]|\\.)*")+[^"]*$' '' 'latest.onTie=lastPublished' 'is a constant, so every message after the first of a key is a dead letter. Set LATEST_ON_TIE to lastPublished'
  rule error expire '' '' expire.after 'needs EXPIRE_AFTER'
  rule error debounce '' '' debounce.key 'needs DEBOUNCE_KEY'
  rule error debounce '' '' debounce.wait 'needs DEBOUNCE_WAIT'
  rule error debounce '' '' debounce.maxWait 'needs DEBOUNCE_MAX_WAIT'
  rule error latest '' '' latest.key 'needs LATEST_KEY'
  rule error latest '' '' latest.version 'needs LATEST_VERSION'
}

model_chain_rules() {
  rule loss from 'kind=fifo kind=pipeline' upstream.latest '' 'has streams that wait forever for the number of a version that the function drops. Read its output with latest or orderingKeys instead'
  rule loss from '' 'kind=fifo upstream.debounce' 'env.ORDER_ON_GAP=skip' 'has streams that wait forever for the number of a message that the function drops. Put fifo in front of debounce'
  rule loss from 'kind=fifo kind=pipeline' 'upstream.kind=dedup' 'upstream.filter upstream.latest' 'has streams that wait forever if the function drops a duplicate that has its own sequence number. Use one pipeline function instead of the two'
  rule loss select.sequence upstream.select.scheduleKey '' 'env.ORDER_ON_GAP=skip' 'makes a stream wait forever for a schedule that the function replaces. Use latest instead of sequence numbers'
  rule loss 'inOrder from' 'upstream.expire.onExpired=ack upstream.kind=fifo upstream.kind=pipeline' 'upstream.expire kind~^(subscriber|fifo)$' 'env.ORDER_ON_GAP=skip' 'makes a stream wait forever for a message that expires in the function. Move expire to the last consumer'
  rule loss from 'upstream.env.ORDER_ON_GAP=skip upstream.env.ORDER_ON_POISON=skip' 'kind~^(fifo|pipeline)$' 'env.ORDER_ON_GAP=skip' 'has streams that wait forever for a sequence number that the function skips. Set ORDER_ON_GAP to skip here too'
  rule loss select.sequenceKey 'upstream.select.delay upstream.select.deliverAt upstream.select.scheduleKey' '' 'select.sequence select.onMissing=continue upstream.select.onMissing=continue' 'needs a sequence attribute, which the function dead-letters because a message in a stream cannot be delayed. Add SELECT_SEQUENCE'
  rule loss 'select.delay select.deliverAt select.scheduleKey' 'upstream.kind=fifo upstream.select.sequence upstream.select.sequenceKey' '' 'select.onMissing=continue' 'makes every numbered message a dead letter, because a message in a stream cannot be delayed. Delay the messages in front of the function'
  rule loss select.sequenceKey 'upstream.kind=fifo upstream.kind=pipeline' 'select.sequenceKey~^value:|^\[([^"]*"value:([^"\\]|\\.)*")+[^"]*$' 'upstream.select.sequenceKey~^value:|^\[([^"]*"value:([^"\\]|\\.)*")+[^"]*$ select.sequence' 'merges the function'\''s streams, whose numbers collide. Use the same key in both'
  rule loss debounce 'upstream.kind=fifo upstream.kind=pipeline' upstream.expire 'latest upstream.expire.onExpired=ack' 'can drop a message that expires in the function, because Desk retries it without its sequence number. Move expire to the last consumer'
  rule loss latest upstream.debounce '' '' 'can miss the newest version, because the function'\''s debounce does not compare versions. Give one subscriber both debounce and latest'
  rule loss debounce upstream.latest '' latest 'can end on an older version, because it does not see the function'\''s versions. Give one subscriber both debounce and latest'
  rule loss orderingKeys 'upstream.kind=dedup' '' 'upstream.latest upstream.orderingKeys' 'cannot keep the publisher'\''s order, because the function forwards messages in any order. Give the function orderingKeys too, or read its source topic'
  rule warning from 'kind=fifo kind=pipeline' upstream.filter '' 'has streams that wait forever for a sequence number that the function'\''s filter drops. Filter only whole streams'
  rule warning select.sequenceKey 'upstream.kind=fifo upstream.kind=pipeline' 'select.sequenceKey~^value:|^\[([^"]*"value:([^"\\]|\\.)*")+[^"]*$ select.sequence' 'upstream.select.sequenceKey~^value:|^\[([^"]*"value:([^"\\]|\\.)*")+[^"]*$' 'merges the function'\''s streams, so SELECT_SEQUENCE must count across all of them'
  rule warning orderingKeys 'upstream.kind=delay' '' '' 'cannot keep the publisher'\''s order, because the function forwards messages in any order. If the order matters, read the function'\''s source topic'
  rule warning 'topic from' upstream.orderingKeys 'kind~^(subscriber|dedup|delay)$' 'orderingKeys inOrder debounce latest' 'loses the order that the function keeps. If the order matters, read it with a subscriber or dedup function that has orderingKeys'
  rule warning from 'upstream.kind=fifo upstream.kind=pipeline' 'kind~^(dedup|delay)$' 'debounce latest orderingKeys' 'loses the order that the function restores. If the order matters, use one pipeline function, or give a dedup function orderingKeys'
}

model_fields() {
  index audit '*'
  index audit expiresAt
  index audit byTime ascending descending
  index audit byGroup ascending descending
  index audit byKey ascending descending
  index claims '*'
  index claims expiresAt
  index counters '*'
  index dead-letters '*'
  index dead-letters expiresAt
  index dead-letters byTime ascending descending
  index dead-letters byGroup ascending descending
  index dead-letters byKey ascending descending
  index dead-letters labels contains
  index order-streams '*'
  index order-streams readyAt ascending
  index order-streams waitingSince ascending
  index order-streams blocked.at ascending
  index order-held '*'
  index order-held number ascending
  index order-receipts '*'
  index order-receipts expiresAt
  index outbox-rows '*'
  index outbox-rows expiresAt
  index outbox-rows pendingAt ascending
  index outbox-rows place ascending
  index outbox-rows failedAt descending
  index outbox-streams '*'
  index outbox-streams blockedAt descending
  index payload '*'
  index payload expiresAt ascending
  index payload-chunks '*'
  index payload-chunks expiresAt ascending
  index payload-chunks unfinishedAt ascending
  index plans '*'
  index plans expiresAt
  index plans byTime ascending descending
  index plans byGroup ascending descending
  index plans byKey ascending descending
  index saga-steps '*'
  index saga-steps expiresAt
  index saga-traces '*'
  index saga-traces expiresAt
  index saga-traces openSince ascending
  index sagas '*'
  index sagas expiresAt
  index sagas wake ascending
  index sagas byState ascending
  index schedules '*'
  index schedules expiresAt
  index schedules sweep ascending
  index schedules byKey ascending
  index schedules byDueTime ascending
  expiry audit
  expiry claims
  expiry dead-letters
  expiry order-receipts
  expiry outbox-rows
  expiry payload
  expiry payload-chunks
  expiry plans
  expiry saga-steps
  expiry saga-traces
  expiry sagas
  expiry schedules
}
