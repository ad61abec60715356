# Runs apt and dpkg unattended, and repairs what a power cut has left of their files.
export DEBIAN_FRONTEND=noninteractive
lists=/var/lib/apt/lists/
archives=/var/cache/apt/archives/
eval "$(apt-config shell lists Dir::State::Lists/d archives Dir::Cache::Archives/d 2>/dev/null)"

package_field() {
  dpkg-query --show --showformat "\${$1}" frond 2>/dev/null
}

has_status() {
  [ "$(package_field db:Status-Status)" = "$1" ]
}

# Runs a command, and repeats it for up to $1 minutes while another program holds a lock.
# apt's own DPkg::Lock::Timeout does not cover the locks of its lists and its cache.
await_lock() (
  tries=$(($1 * 12))
  shift
  while :; do
    # A program that a package starts may keep the pipe open, so a last line marks the end.
    output=$({
      LANGUAGE=C "$@" 2>&1
      printf '\nfrond-exit-code %s\n' $?
    } | sed '/^frond-exit-code /q')
    code=${output##* }
    output=$(printf '%s\n' "$output" | sed '$d')
    tries=$((tries - 1))
    if [ "$code" = 0 ] || [ $tries = 0 ]; then break; fi
    printf '%s\n' "$output" | grep -Eq '^E: Could not get lock|^dpkg: error: .*locked by' || break
    sleep 5
  done
  [ -z "$output" ] || printf '%s\n' "$output"
  exit "$code"
)

# The system's daily download can take long on a slow line.
apt_get() {
  await_lock 60 apt-get -qq "$@" -o Dpkg::Options::=--force-confold
}

# Prints a command's output only if it fails, because the answer crosses a metered line.
quietly() (
  output=$("$@" 2>&1) && exit
  printf '%s\n' "$output" | tail -n 20
  exit 1
)

# apt does not sync its lists, and never fetches one again while the server's index is unchanged.
discard_damaged_lists() (
  cd "$lists" 2>/dev/null || exit 0
  find . -maxdepth 1 -type f -name '*_*' -empty -delete
  for release in ./*_InRelease; do
    grep -qs '^-----END PGP SIGNATURE' "$release" || rm -f "$release"
  done
  for release in ./*Release; do
    grep -qs '^SHA256:' "$release" || continue
    for list in "${release%_*}"_*Packages*; do
      [ -f "$list" ] || continue
      digest=$(/usr/lib/apt/apt-helper cat-file "$list" 2>/dev/null | sha256sum)
      grep -qs "${digest%% *}" ./*Release || rm -f "$list"
    done
  done
)

# apt does not sync its downloads either, and accepts a file in its cache by its size alone.
# Succeeds if it has removed a file.
discard_damaged_packages() (
  code=1
  for file in "$archives"*.deb; do
    [ -f "$file" ] || continue
    dpkg-deb --fsys-tarfile "$file" >/dev/null 2>&1 || { rm "$file" && code=0; }
  done
  exit $code
)

configure_packages() {
  await_lock 10 dpkg --force-confold --configure --pending
}

# Succeeds if dpkg was interrupted, or a package is partly installed or lacks a dependency.
needs_repair() {
  ! apt_get check >/dev/null ||
    dpkg-query --show --showformat '${db:Status-Abbrev}\n' 2>/dev/null | grep -qv '^.[inc] '
}

fix_dependencies() {
  apt_get install --fix-broken --no-remove --no-install-recommends
}

# Completes an interrupted installation of any package, and removes none. It only reports a failure,
# because the broken package may not be in the update's way.
repair_packages() {
  configure_packages >/dev/null
  fix_dependencies >/dev/null && return
  discard_damaged_packages
  discard_damaged_lists
  apt_get update >/dev/null
  quietly fix_dependencies || echo "the installed packages could not be repaired"
}
