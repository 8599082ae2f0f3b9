# Precedes every script. has and await also run in the shell of busybox.

# has TEXT copies its input, and fails unless that contains the text.
has() { local input; input=$(cat); echo "$input"; case $input in *"$1"*) ;; *) false ;; esac; }

# await SCRIPT repeats a script until it succeeds.
await() {
  local deadline=$(($(date +%s) + 120))
  until eval "$1" > await.log 2>&1; do
    [ "$(date +%s)" -lt $deadline ] || { echo "timed out: $1"; cat await.log; return 1; }
    sleep 0.1
  done
}

# exits STATUS COMMAND... fails unless the command exits with that status.
exits() { local status=0; "${@:2}" 2>&1 || status=$?; [ $status = "$1" ]; }
