#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# A cluster that lacks a function does not compile, and both compilers say which one; the whole one
# compiles.
set -eu
work=$(mktemp -d "${TMPDIR:-/tmp}/promtact-missing.XXXXXX")
trap 'rm -rf "$work"' EXIT

# protocol FUNCTION: the smallest protocol, without that function.
protocol() {
  echo "namespace without_$1 {"
  echo 'struct Message {};'
  echo 'struct Cluster {'
  echo '  using Message = without_'"$1"'::Message;'
  [ "$1" = nodes ] || echo '  std::span<const NodeId> nodes() const { return {}; }'
  [ "$1" = tick ] || echo '  void tick(NodeId) {}'
  [ "$1" = deliver ] || echo '  void deliver(NodeId, const Message&) {}'
  [ "$1" = drain ] || echo '  void drain(NodeId, engine::Outbox<Message>&) {}'
  [ "$1" = route ] || echo '  engine::Route route(const Message&) const { return {}; }'
  [ "$1" = digest ] || echo '  Digest128 digest(const Message&) const { return {}; }'
  echo '};'
  echo 'bool run(engine::Engine<Cluster>& one) { return one.step(); }'
  echo '}'
}
# compile COMPILER FUNCTION...: a protocol without each, all in one file: the engine is read once.
compile() {
  compiler=$1
  shift
  {
    echo '#include <promtact/engine/engine.hpp>'
    echo 'using namespace promtact;'
    for missing in "$@"; do protocol "$missing"; done
  } >"$work/all.cpp"
  "$compiler" -std=c++23 -fsyntax-only -Iengine/include -Ibase/include "$work/all.cpp" 2>"$work/log"
}

ran=0
for compiler in g++ clang++-22; do
  command -v "$compiler" >/dev/null || continue
  ran=$((ran + 1))
  compile "$compiler" nothing || { cat "$work/log"; exit 1; }
  if compile "$compiler" nodes tick deliver drain route digest; then
    echo "$compiler accepts protocols that lack a function"
    exit 1
  fi
  for missing in nodes tick deliver drain route digest; do
    grep -Eq "the (cluster|wire) needs: .*$missing\(" "$work/log" || {
      echo "$compiler does not say that $missing() is missing:"
      cat "$work/log"
      exit 1
    }
  done
done
[ "$ran" -gt 0 ] || { echo "needs g++ or clang++" >&2; exit 77; }
echo "six missing functions are named by $ran compilers"
