# Precedes each script in guides/, which runs in an empty directory and private namespaces. The test sets
# ROOT, the repository.
set -eu -o pipefail
trap 'echo "failed: $BASH_COMMAND"' ERR
trap '[[ $? =~ ^(0|77)$ ]] || tail -n 20 ./*.log' EXIT
export SUPNODE_ADDR=http://127.0.0.1:8101 SUPNODE_CONFIG_DIR=$PWD/config PATH=$PWD/bin:$PATH
mkdir bin
(umask 077; head -c 32 /dev/urandom | base64 > secrets.key)

# needs PROGRAM skips the test if the program is missing.
needs() { command -v "$1" > /dev/null || { echo "$1 is not installed"; exit 77; }; }

# start_node NUMBER [CONFIG] starts the server n1 or an agent.
start_node() {
  mkdir -p "volumes$1"
  cat > "n$1.yaml" << END
node: {name: n$1, data_dir: n$1, tags: {disk: ssd}, capacity: {memory: 4GiB}${NODE_KEYS:+, $NODE_KEYS}}
cluster: {lease_ttl: 20s, servers: [{name: n1, addr: 127.0.0.1:7101}]}
rpc: {listen: 127.0.0.1:710$1}
admin: {listen: 127.0.0.1:810$1, socket: n$1.sock}
exec: {enabled: true, allow: [/**], uploads: uploads$1, volumes: volumes$1}
secrets: {key_file: secrets.key}
${2-}
END
  "${SUPNODE-supnode}" start --config "n$1.yaml" 2> "n$1.log" &
  await "supnode nodes list | grep '^n$1  *up'"
}

# program PATH... installs a stand-in for the reader's program. It answers HTTP at $PORT or 8080 with its
# child's ID and the request, logs requests and its arguments, and survives SIGHUP. /opt becomes private.
program() {
  needs /usr/bin/python3
  [[ $1 != /opt/* ]] || mount -n -t tmpfs tmpfs /opt
  local path
  for path; do
    install -D /dev/stdin "$path" << 'END'
#!/usr/bin/python3 -Su
import os, signal, socketserver, sys

class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        request = b""
        while line := self.rfile.readline().strip():
            request += line + b"\n"
        print(request.decode())
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + os.environb[b"SUPNODE_CHILD"] + b"\n" + request)

signal.signal(signal.SIGHUP, lambda *_: print("got HUP"))
print("started with", *sys.argv[1:])
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(os.environ.get("PORT", 8080))), Echo).serve_forever()
END
  done
}

# fits TEXT copies its input, and fails unless that is the text. Column widths do not count, and … is any text.
fits() {
  local input pattern
  input=$(cat)
  echo "$input"
  pattern=$(tr -s ' ' <<< "$1" | sed 's/^ //; s/[][\\*?()]/\\&/g')
  pattern=${pattern//$'…\n'/…}
  pattern=${pattern//$'\n…'/…}
  [[ $(tr -s ' ' <<< "$input" | sed 's/^ //') == ${pattern//…/*} ]] || { echo "the page says: $1"; false; }
}

# script_at PATH TEXT installs a shell script.
script_at() { printf '#!/bin/sh\n%s\n' "$2" | install -D /dev/stdin "$1"; }

needs curl
