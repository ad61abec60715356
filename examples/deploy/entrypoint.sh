#!/bin/bash
# The image's entry point. It also accepts the files and commands of the official nats image.
# It needs bash, because dash drops environment variables with names such as `LEAF-PASSWORD`.

# Tests set this to a folder that stands for the image's file system.
frond_root=${FROND_IMAGE_ROOT-}
# The server then locates each relative path in `/data` or `/`, and prefers its working directory.
export FROND_IMAGE_VOLUME=$frond_root/data

# Prints the mounted file of the official image, unless Frond's own file is mounted too.
mounted_file() {
  local own=$frond_root/etc/frond/server.conf path
  [[ ! -e $own ]] || cmp -s "$own" "$frond_root/opt/frond/server.conf" || return
  for path in "$frond_root"{/etc/nats,}/nats-server.conf; do
    # A file that this user cannot reach counts too, or the server would start without its logins.
    if [[ -e $path || -L $path || (-d ${path%/*} && ! -x ${path%/*}) ]]; then
      echo "$path"
      return
    fi
  done
}

# Whether the arguments name a relative configuration file that exists only below `/`.
names_file_in_root() {
  local path=
  while (($# > 0)); do
    case $1 in
      -c | --c | -config | --config) path=${2-} ;;
      -c=* | --c=* | -config=* | --config=*) path=${1#*=} ;;
    esac
    shift
  done
  [[ $path == [!/]* && ! -e $path && -e $frond_root/$path ]]
}

# The official image resolves relative paths from `/`. A working directory that the user chose stays.
work_in_root() {
  if [[ . -ef $frond_root/data ]]; then cd "$frond_root/" || exit; fi
}

if [[ ${1-} == nats-server || ${1-} == /*/nats-server || ${1-} == /nats-server ]]; then
  shift
  work_in_root
elif [[ ${1-} == frond || ${1-} == frond-server ]]; then
  exec "$@"
elif [[ ${1-} =~ ^(/bin/)?a?sh$ ]]; then
  work_in_root
  # Like Alpine's shell, and unlike Debian's dash, bash lets the last command replace it and receive the signals.
  exec -a sh bash "${@:2}"
elif [[ ${1-} == [!-]* && ($1 == */* || $(type -P "$1")) ]]; then
  work_in_root
  exec "$@"
fi

if [[ $# == 0 || $* == "--config /etc/frond/server.conf" ]]; then
  frond_mounted=$(mounted_file)
  if [[ $frond_mounted ]]; then
    set -- --config "$frond_mounted"
    work_in_root
  fi
elif names_file_in_root "$@"; then
  work_in_root
fi

# The server replaces this shell, so it receives the container's signals.
exec frond-server "$@"
