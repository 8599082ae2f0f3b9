# Precedes every script.

# has TEXT copies its input, and fails unless that contains the text.
has() { local input; input=$(cat); echo "$input"; [[ $input == *"$1"* ]]; }

# await SCRIPT repeats a script until it succeeds.
await() {
  local deadline=$((SECONDS + 120))
  until eval "$1" > await.log 2>&1; do
    ((SECONDS < deadline)) || { echo "timed out: $1"; cat await.log; return 1; }
    sleep 0.1
  done
}

# exits STATUS COMMAND... fails unless the command exits with that status.
exits() { local status=0; "${@:2}" 2>&1 || status=$?; [ $status = "$1" ]; }
