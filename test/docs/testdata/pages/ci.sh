## create a token on your own machine
block 2>&1 | tee ci.out
# as FILE COMMAND... runs a command like a CI job, which has only the token in the last line of FILE.
as() (
  export SUPNODE_CONFIG_DIR=$PWD/runner SUPNODE_ADDR=https://10.0.0.1:8101,https://10.0.0.2:8101,https://10.0.0.3:8101
  export SUPNODE_TOKEN=$(tail -n 1 "$1") SUPNODE_CA_CERT=$PWD/cluster/ca.pem
  "${@:2}"
)
## After the job has pushed
TAG=2.2 as ci.out block
test "$(as ci.out supnode exec shop/web.3 -- printenv TAG)" = 2.2
## returns to the previous revision if the deploy fails
TAG=2.2 as ci.out block > /dev/null 2>&1
## lets it delete the volumes of previews
block 2>&1 | tee previews.out
## On each push
PR=17 TAG=2.1 as previews.out block > /dev/null 2>&1
PR=17 TAG=2.2 as previews.out block
await 'command curl -f --cacert root.pem --connect-to ::10.0.0.1: https://pr-17.preview.example.com'
exits 1 as previews.out supnode logs shop/db | has 'is limited to' > /dev/null
as previews.out supnode ps | exits 1 grep ^shop/
## When the pull request is closed
PR=17 as previews.out block
{ supnode ps; supnode volumes list; supnode secrets list; } | exits 1 grep shop-pr
