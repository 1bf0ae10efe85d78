# shellcheck shell=bash
# Checks the variables of message policies together, and finds the functions that need their return topic.

has_variable() { matches ";${environment[$1]:-}" ";($2)="; } # function, pattern of variables

seconds_of() { # function, variable
  local -A units=([s]=1 [m]=60 [h]=3600 [d]=86400)
  matches ";${environment[$1]}" ".*;$2=([0-9]+)([smhd]);"
  printf '%s' $((BASH_REMATCH[1] * ${units[${BASH_REMATCH[2]}]}))
}

requires() { # function, pattern of variables, the variables that they need
  local variable
  has_variable "$1" "$2" || return 0
  local given=${BASH_REMATCH[1]}
  for variable in "${@:3}"; do
    has_variable "$1" "$variable" || stop "--env: $given of $1 needs $variable."
  done
}

# The functions whose delayed messages come back through NAME-return, so that their own body does not delay them again.
declare -A returns=()
for name in "${names[@]}"; do
  requires "$name" EXPIRE_ON_EXPIRED EXPIRE_AFTER
  requires "$name" 'DEBOUNCE_[A-Z_]+' DEBOUNCE_KEY DEBOUNCE_WAIT DEBOUNCE_MAX_WAIT
  requires "$name" 'LATEST_[A-Z_]+' LATEST_KEY LATEST_VERSION
  if has_variable "$name" SELECT_ON_MISSING && ! has_variable "$name" 'SELECT_[^O][A-Z_]+'; then
    stop "--env: SELECT_ON_MISSING of $name needs a selector, such as SELECT_DEDUP_ID."
  fi
  if has_variable "$name" DEBOUNCE_KEY; then
    ! has_variable "$name" 'SELECT_(DELAY|DELIVER_AT|SCHEDULE_KEY)' || stop "--env: ${BASH_REMATCH[1]} of $name cannot be combined with DEBOUNCE_KEY."
    max_wait=$(seconds_of "$name" DEBOUNCE_MAX_WAIT)
    ((max_wait >= $(seconds_of "$name" DEBOUNCE_WAIT) && max_wait <= 604800)) || stop "--env: DEBOUNCE_MAX_WAIT of $name must be between DEBOUNCE_WAIT and 7d."
  fi
  if [[ ";${environment[$name]:-}" == *';DELAY_LEDGER=off;'* ]] && has_variable "$name" 'DEBOUNCE_KEY|SELECT_SCHEDULE_KEY'; then
    stop "--env: ${BASH_REMATCH[1]} of $name needs the ledger. Remove DELAY_LEDGER=off."
  fi
  if has_variable "$name" SELECT_DELAY && has_variable "$name" SELECT_DELIVER_AT; then
    stop "--env: SELECT_DELAY of $name cannot be combined with SELECT_DELIVER_AT."
  fi
  if [[ ";${environment[$name]:-}" == *';DEDUP_ON_STORE_UNAVAILABLE=process;'* ]] && has_variable "$name" LATEST_KEY; then
    stop "--env: LATEST_KEY of $name needs the store. Remove DEDUP_ON_STORE_UNAVAILABLE=process."
  fi
  [ -z "$redis" ] || ! has_variable "$name" LATEST_KEY || stop "--env: LATEST_KEY of $name needs Firestore. Remove --redis."
  if matches "${kinds[$name]}" 'delay|pipeline' && has_variable "$name" '(SELECT|EXPIRE|DEBOUNCE)_[A-Z_]+'; then
    [[ " ${topics[*]} " != *" $name-return "* ]] || stop "--function: $name needs the topic $name-return for its delayed messages."
    returns[$name]=$name-return
  fi
done

has_return_topic() { [ -n "$desk" ] || [ -n "${returns[$1]:-}" ]; }
