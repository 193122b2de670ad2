# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
# shellcheck shell=bash
#
# An apt state of our own, so that a download needs no root and changes nothing on the machine.
keyring=/usr/share/keyrings/debian-archive-keyring.gpg

# private_apt FOLDER deb|deb-src OPTION...: fetches the package lists into FOLDER, and sets `apt` to the command that
# uses them. The archives are MIRROR, or else those of this Debian release among the machine's sources.
private_apt() {
  local folder=$1 type=$2 release
  shift 2
  release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
  mkdir -p "$folder"/{lists,archives}/partial
  if [[ ${MIRROR-} ]]; then
    echo "$MIRROR $release"
  else
    # shellcheck disable=SC2016 # apt's own variables
    apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE)' 'Component: main' |
      grep -E " ($release|(old)*stable|testing|unstable|sid)(-updates|-security)?$" | sort -u
  fi | sed "s|.*|$type [signed-by=$keyring] & main|" >"$folder/sources.list"
  apt=(apt-get -qq -o "Dir::Etc::sourcelist=$folder/sources.list" -o Dir::Etc::sourceparts=/dev/null
    -o "Dir::State::lists=$folder/lists" -o Dir::State::status=/dev/null -o "Dir::Cache=$folder"
    -o "APT::Sandbox::User=$(id -un)" "$@")
  "${apt[@]}" update
}
