#!/usr/bin/env bash
# Usage: docs/pictures/failover.sh SUPNODE
# Plays the failover of docs/internals/architecture.md on loopback, and prints the Raft log of a survivor.
set -eu
supnode=$(realpath "$1")
dir=$(mktemp -d)
cd "$dir"
trap 'kill -9 $(jobs -p) 2> /dev/null || true; rm -rf "$dir"' EXIT
export SUPNODE_ADDR=127.0.0.1:8102

for i in 1 2 3 4 5; do
  cat > n$i.yaml <<END
node: {name: n$i, data_dir: n$i}
admin: {listen: 127.0.0.1:810$i}
cluster:
  fast_failover: "off"
  servers: [{name: n1, addr: 127.0.0.1:7101}, {name: n2, addr: 127.0.0.1:7102}, {name: n3, addr: 127.0.0.1:7103}]
rpc: {listen: 127.0.0.1:710$i}
END
  [ $i -le 3 ] || echo 'exec: {enabled: true, allow: ["/**"]}' >> n$i.yaml
  "$supnode" start --config n$i.yaml 2> n$i.log &
  pid[i]=$!
done
cat > app.yaml <<'END'
name: app
strategy: one_for_all
selector: round_robin
children:
  - {id: db, command: /bin/sleep, args: ["1000"]}
  - {id: web, command: /bin/sh, args: [-c, "trap 'sleep 3; exit' TERM; sleep 1000 & wait"]}
END

# await COUNT WORD ARG... waits until COUNT lines of a command's output contain WORD.
await() {
  for _ in $(seq 300); do
    [ "$("$supnode" "${@:3}" 2> /dev/null | grep -cw "$2")" != "$1" ] || return 0
    sleep 0.1
  done
  return 1
}

await 5 up nodes list
"$supnode" raft transfer-leadership n1
"$supnode" apply app.yaml
kill -9 "${pid[4]}"
await 1 stopping ps
kill -9 "${pid[1]}"
await 2 running ps
"$supnode" events app
kill -9 "${pid[2]}"
wait "${pid[2]}" || true
"$supnode" raft log n2
