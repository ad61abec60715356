#!/bin/sh
# Answers files.put, files.get and files.part on a device, for frond-files.service. docs/fleets/fleet-recipes.md explains it.
# The output is the answer, and an exit code other than 0 fails the request.
#
# The unit sets FILES_URL, FILES_KEY and FILES_FROM. In its working directory, `inbox` has the
# received files, and `work` the unfinished downloads and the compressed copies for the office.
set -eu
export LC_ALL=C

fail() {
  echo "$1"
  exit 1
}

checksum_of() {
  sha256sum <"$1" | cut -c -64
}

size_of() {
  stat -c %s "$1"
}

# Unlike the date, this does not jump when the device sets its clock.
seconds_since_boot() {
  cut -d . -f 1 /proc/uptime
}

# Runs a command that cannot write more than about $1 bytes into a file.
with_size_limit() (
  trap '' XFSZ
  ulimit -f $(($1 / 512 + 1))
  shift
  exec "$@"
)

# Sets $name, $sum and $size from the request's signed line, which must begin with $1.
read_order() {
  rm -f work/order
  # The device's clock may be wrong, and a forged payload may be compressed.
  printf '%s\n' "$NATS_REQUEST_BODY" |
    with_size_limit 1000 gpgv --ignore-time-conflict --keyring "$FILES_KEY" --output work/order 2>work/errors ||
    fail "the signature was not accepted: $(tail -n 1 work/errors)"
  read -r verb name sum size <work/order
  [ "$verb" = "$1" ] || fail "the signed line does not begin with $1"
  case $name in "" | .* | *[!A-Za-z0-9._-]*) fail "the name is not a plain file name" ;; esac
}

# Succeeds if $1 is a SHA-256 and $2 is a number.
are_sum_and_number() {
  case $1 in *[!0-9a-f]*) return 1 ;; esac
  case $2 in "" | 0?* | *[!0-9]*) return 1 ;; esac
  [ ${#1} = 64 ]
}

# Continues the file $1 until it has $size bytes. It gives up after a day without progress.
download() {
  touch "$1"
  pause=5 since=$(seconds_since_boot)
  while before=$(size_of "$1") && [ "$before" -lt "$size" ]; do
    error=$(with_size_limit "$size" curl --disable --silent --show-error --fail --location --continue-at - \
      --connect-timeout 60 --speed-time 60 --speed-limit 10 --output "$1" "$FILES_URL/$sum" 2>&1) && return
    case $? in
    # The line is down, or has broken.
    5 | 6 | 7 | 16 | 18 | 28 | 35 | 52 | 55 | 56 | 92) ;;
    # The disk is full, the file is too large, or the web server cannot continue it.
    23 | 33 | 36) rm "$1" && fail "$error" ;;
    *) fail "$error" ;;
    esac
    if [ "$(size_of "$1")" -gt "$before" ]; then pause=5 since=$(seconds_since_boot); fi
    [ $(($(seconds_since_boot) - since)) -lt 86400 ] || fail "no progress for a day: $error"
    sleep $pause
    [ $pause -ge 80 ] || pause=$((pause * 2))
  done
}

put() {
  read_order put
  are_sum_and_number "$sum" "$size" || fail "the signed line has no checksum and size"
  if [ ! -e "inbox/$name" ]; then
    download "work/$sum"
    if [ "$(checksum_of "work/$sum")" != "$sum" ]; then
      rm "work/$sum"
      fail "the download has a wrong checksum"
    fi
    sync "work/$sum"
    mv --no-clobber "work/$sum" "inbox/$name" || :
    [ ! -e "work/$sum" ] || fail "$name could not be moved into the inbox"
  elif [ ! -f "inbox/$name" ] || [ "$(checksum_of "inbox/$name")" != "$sum" ]; then
    fail "$name exists with other content"
  fi
  sync inbox
  echo "$name is in the inbox"
}

# All parts come from one copy, because a log changes meanwhile.
get() {
  read_order get
  file=$FILES_FROM/$name
  if [ ! -f "$file" ] || [ ! -r "$file" ]; then fail "$file is not a readable file"; fi
  if ! gzip --no-name <"$file" >work/new; then
    rm work/new
    fail "$name could not be compressed"
  fi
  sum=$(checksum_of work/new)
  sync work/new
  mv work/new "work/$sum.gz"
  sync work
  echo "$sum $(size_of "work/$sum.gz")"
}

# The payload is the copy's checksum and the number of the part.
part() {
  # The shell's patterns take seconds on a long text.
  [ ${#NATS_REQUEST_BODY} -le 80 ] || fail "the payload is too long"
  sum=${NATS_REQUEST_BODY%% *} number=${NATS_REQUEST_BODY#* }
  are_sum_and_number "$sum" "$number" || fail "the payload is not a checksum and a number"
  [ -f "work/$sum.gz" ] || fail "the device no longer has this copy"
  dd if="work/$sum.gz" bs=32K skip="$number" count=1 status=none
}

# Members of the unit's group may remove files from the inbox.
[ -d inbox ] || mkdir -m 770 inbox
[ -d work ] || mkdir -m 700 work
find work -type f -mtime +13 -delete
case ${NATS_REQUEST_SUBJECT##*.} in
put) put ;;
get) get ;;
part) part ;;
*) fail "use files.put, files.get or files.part" ;;
esac
