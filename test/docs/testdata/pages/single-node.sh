## Create the key
block 2> n1.log &
## point the CLI at the node
block
await 'supnode nodes list | grep -w up'
