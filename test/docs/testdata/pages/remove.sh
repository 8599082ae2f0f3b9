## Run these commands as root on the host
ssh root@10.0.0.3 "set -e; $(declare -f block); block"
## delete the node's keys and data
ssh root@10.0.0.3 "set -e; $(declare -f block); block"
supnode init --ssh --dry-run --dir other n1=10.0.0.3 | has 'install supnode' > /dev/null
