## Create a token on your own machine
block | tee ci.out
## After the job has pushed
(
  export SUPNODE_CONFIG_DIR=$PWD/runner SUPNODE_ADDR=https://10.0.0.1:8101,https://10.0.0.2:8101,https://10.0.0.3:8101
  SUPNODE_TOKEN=$(tail -n 1 ci.out) SUPNODE_CA_CERT=cluster/ca.pem TAG=2.2 block
)
test "$(supnode exec shop/web.3 -- printenv TAG)" = 2.2
## returns to the previous revision if the deploy fails
(TAG=2.2 block) > /dev/null 2>&1
