#!/bin/sh
# Sends a file to a fleet's devices, or fetches one. It runs at the office, and docs/fleets/fleet-recipes.md explains it.
#
#     files.sh put DEVICES FILE ID
#     files.sh get DEVICE NAME ID
#
# FILES_SIGNER names the key that signs each order. For `put`, FILES_UPLOAD is rsync's
# destination on the web server. NATS_CONTEXT chooses the fleet.
set -eu
part_size=32768

fail() {
  echo "files.sh: $1" >&2
  exit 1
}

checksum_of() {
  sha256sum <"$1" | cut -c -64
}

size_of() {
  echo $(($(wc -c <"$1")))
}

# A device works on one transfer at a time, so each request may have to wait for a long download.
request() {
  frond fleet request "$devices" "$@" --attempts 20 --answer-timeout 1d --no-wait
}

# Waits for the request $1, and writes the device's answer to the file $2. Other devices may have the same ID.
await_answer() {
  if ! encoded=$(frond fleet result "$1" --wait --json | jq -r --arg name "$devices" \
    '.[] | select(.name == $name and .state == "done") | .answer_base64 // (.answer | @base64)' | grep .); then
    frond fleet result "$1" >&2 || :
    fail "the request $1 is not done. If it has ended, use a new ID"
  fi
  printf '%s\n' "$encoded" | base64 -d >"$2"
}

# A repeated request must have the same payload, and each signature differs, so the order is kept.
sign() {
  if [ ! -e "./$id.order" ]; then
    echo "$1" | gpg --local-user "${FILES_SIGNER:?must name the signing key}" --clearsign >"$work/order"
    mv "$work/order" "./$id.order"
  fi
  grep -qxF "$1" "./$id.order" || fail "the ID $id belongs to another transfer"
}

put() {
  # rsync would take a colon in the path for a host.
  case $file in /*) ;; *) file=./$file ;; esac
  if [ ! -f "$file" ] || [ ! -r "$file" ]; then fail "$file is not a readable file"; fi
  sum=$(checksum_of "$file")
  sign "put $name $sum $(size_of "$file")"
  rsync --copy-links --checksum --mkpath --perms --chmod=F644 "$file" "${FILES_UPLOAD:?must name the folder on the web server}/$sum"
  request files.put --file "./$id.order" --id "$id"
}

get() {
  case $devices in *[*?/]*) fail "get takes one device, and no pattern" ;; esac
  sign "get $name"
  request files.get --file "./$id.order" --id "$id" >/dev/null
  await_answer "$id" "$work/answer"
  # The device chooses the answer, so it is checked before it is used.
  answer=$(head -n 1 "$work/answer" | LC_ALL=C grep -aEx '[0-9a-f]{64} [1-9][0-9]{0,7}') ||
    fail "the device did not answer with a checksum and a size below 100 MB"
  sum=${answer% *} size=${answer#* }
  parts=$(seq 0 $(((size - 1) / part_size)))
  # All requests go first, so that a sleeping device answers them in one wake-up.
  for n in $parts; do request files.part "$sum $n" --id "$id-$n" >/dev/null; done
  for n in $parts; do
    await_answer "$id-$n" "$work/part"
    cat "$work/part" >>"$work/whole"
    [ "$(size_of "$work/whole")" -le "$size" ] || fail "the device sent more than $size bytes"
  done
  [ "$(checksum_of "$work/whole") $(size_of "$work/whole")" = "$answer" ] ||
    fail "the parts do not have the checksum and the size that the device has named"
  mv "$work/whole" "./$devices-$name.gz"
  echo "Wrote $devices-$name.gz"
}

case $#:${1-} in
4:put) name=${3##*/} ;;
4:get) name=$3 ;;
*) fail "use \"put DEVICES FILE ID\" or \"get DEVICE NAME ID\"" ;;
esac
devices=$2 file=$3 id=$4
case $name in "" | .* | *[!A-Za-z0-9._-]*) fail "a file's name may have only letters, digits, \"-\", \"_\" and inner dots" ;; esac
case $id in "" | -* | *[!A-Za-z0-9_-]*) fail "an ID may have only letters, digits, \"_\" and inner hyphens" ;; esac
[ ${#id} -le 59 ] || fail "an ID may have at most 59 characters"
# A file gets its final name by a rename, so this folder must be on the same disk.
work=$(mktemp -d ./.files-XXXXXX)
trap 'rm -r "$work"' EXIT
trap 'exit 1' HUP INT TERM
if [ "$1" = put ]; then put; else get; fi
