## Create a token on your own machine
block | tee ci.out
## After the job has pushed
(
  export SUPNODE_CONFIG_DIR=$PWD/runner SUPNODE_ADDR=https://10.0.0.1:8101,https://10.0.0.2:8101,https://10.0.0.3:8101
  SUPNODE_TOKEN=$(tail -n 1 ci.out) SUPNODE_CA_CERT=cluster/ca.pem TAG=2.2 block
)
test "$(supnode exec shop/web.3 -- printenv TAG)" = 2.2
## This script waits for an unknown outcome
(TAG=2.2 block) > /dev/null 2>&1
# An overdue start takes minutes, so a function gives the statuses of apply and wait.
deploy() (
  supnode() { echo "$1"; case $1 in apply) return $applied ;; wait) return $waited ;; esac; }
  TAG=2.2 applied=$1 waited=$2 block
)
test "$(exits 1 deploy 1 0 | xargs)" = apply
test "$(exits 0 deploy 3 0 | xargs)" = 'apply wait'
test "$(exits 1 deploy 3 1 | xargs)" = 'apply wait rollback'
