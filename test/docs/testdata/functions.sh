# Precedes every script. All functions but exits also run in the shell of busybox.

# has TEXT copies its input, and fails unless that contains the text.
has() { local input; input=$(cat); echo "$input"; case $input in *"$1"*) ;; *) false ;; esac; }

# no_node_crashed fails if the log of a node shows that it has ended its own process, and prints its last lines.
no_node_crashed() {
  local log
  log=$(grep -lsE 'terminating the process|^panic: |^fatal error: ' n[0-9]*.log dev.log "${SHARED:-.}"/stopped-*.log | head -n 1) || true
  [ -z "$log" ] || { echo "a node exited by itself; $log ends with:"; tail -n 20 "$log"; return 1; }
}

# await SCRIPT repeats a script until it succeeds.
await() {
  local deadline=$(($(date +%s) + 120)) attempts=0
  until eval "$1" > await.log 2>&1; do
    no_node_crashed || return
    [ "$(date +%s)" -lt $deadline ] || { echo "timed out: $1"; cat await.log; return 1; }
    if [ $((attempts += 1)) -le 10 ]; then sleep 0.1; else sleep 0.5; fi # other tests need the CPU
  done
}

# exits STATUS COMMAND... fails unless the command exits with that status.
exits() { local status=0; "${@:2}" 2>&1 || status=$?; [ $status = "$1" ]; }
