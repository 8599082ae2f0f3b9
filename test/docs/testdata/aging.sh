# Follows hosts.sh, and ages the cluster in the directory "cluster", whose node nI runs on host I. AGE names the program age.
trap 'echo "failed: $BASH_COMMAND"' ERR

# age_nodes LEFT NUMBER... lets the certificates of nodes expire after that time, both in the directory and on their hosts.
age_nodes() {
  local i
  for i in "${@:2}"; do
    "$AGE" cluster "$1" cluster/n$i/n$i.pem
    on $i tee /etc/supnode/n$i.pem < cluster/n$i/n$i.pem > /dev/null
  done
}

# age_ca LEFT NUMBER... does so for the CA, the saved context and the nodes, which expire no later than their CA.
age_ca() {
  local i
  "$AGE" cluster "$1" cluster/ca.pem
  for i in "${@:2}"; do on $i tee /etc/supnode/ca.pem < cluster/ca.pem > cluster/n$i/ca.pem; done
  age_nodes "$@"
  supnode context add cluster --replace --ca-cert cluster/ca.pem --token-file cluster/admin.token \
    --addr https://10.0.0.1:8101,https://10.0.0.2:8101,https://10.0.0.3:8101 > /dev/null
}

# reporting SEVERITY prints the nodes that have a problem of that severity with a certificate.
reporting() {
  supnode status -o json | jq -r --arg s "$1" '[.problems[]? | select(.kind == "certificate" and .severity == $s) | .node] | unique | join(" ")'
}
await_reporting() { await "[ \"\$(reporting $1)\" = '$2' ]"; }

# await_expiry waits until no server has a certificate that the CLI accepts.
await_expiry() { await '[ "$(supnode status 2>&1 | grep -c "certificate has expired")" = 3 ]'; }

# await_sound waits until every node is up and has no problem with its files.
await_sound() {
  await 'supnode status -o json | jq -e "all(.problems[]?; .kind | test(\"^(certificate|tls_reload|files_differ|unreachable|node_down|server_down)$\") | not)"'
}

# pids NUMBER... prints the processes of the nodes on those hosts.
pids() { local i; for i; do on $i systemctl show supnode -p MainPID --value; done; }
