# shellcheck shell=bash
# Installs system packages for Tools/libraries and Tools/setup. Each function says what it is about to do
# before it runs sudo, and returns 1 with instructions if apt or sudo is missing.

as_root() { if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi; }

# announce_apt <apt-get argument>…
announce_apt() {
    if [ "$(id -u)" -eq 0 ]; then
        echo "Running: apt-get $*"
    elif command -v sudo >/dev/null; then
        echo "Running: sudo apt-get $*"
    else
        echo "error: apt-get needs root, and sudo is not installed." >&2
        echo "fix: run this as root, then try again: apt-get $*" >&2
        return 1
    fi
}

apt_update() {
    announce_apt update && as_root apt-get update -q
}

# apt_install <purpose> <package>…
apt_install() {
    local purpose=$1
    shift
    echo "These system packages are needed $purpose: $*"
    if ! command -v apt-get >/dev/null; then
        echo "error: cannot install them, because this system has no apt-get." >&2
        echo "fix: install the equivalents of these Debian packages, then try again: $*" >&2
        return 1
    fi
    announce_apt install "$@" || return 1
    # RUNLEVEL=1 keeps Debian from starting the services that it installs.
    local install=(env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1
        apt-get -o DPkg::Lock::Timeout=300 install -y -q --no-install-recommends "$@")
    # A new container has no package lists, and an old one lists versions that are no longer served.
    as_root "${install[@]}" || { apt_update && as_root "${install[@]}"; } || {
        echo "error: the packages were not installed." >&2
        echo "fix: run this as root, then try again: apt-get install $*" >&2
        return 1
    }
}
