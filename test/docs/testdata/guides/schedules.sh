# The page runs verbatim, except for the job that restarts an app. This node has no TLS and no tokens.
needs openssl
start_node 1
mkdir cluster
openssl req -x509 -newkey ed25519 -nodes -subj /CN=ca -keyout /dev/null -out cluster/ca.pem 2> /dev/null
echo example | supnode secrets put nightly-token
supnode run shop -- /bin/sleep 1000
{ printf 'name: nightly\nchildren:\n'; example 'id: restart-shop' | sed "s,https://10.0.0.1:8101,$SUPNODE_ADDR,"; } > nightly.yaml
supnode apply nightly.yaml
supnode schedules run nightly/restart-shop --wait | has '1 restarted'
