## Start the app, and cause the outage
rm -f /tmp/outage
block
## A moment later
await 'block | has backoff'
block
