## Start the app, and cause the outage
rm -f /tmp/outage
block
## A moment later
await 'block > ps.out && has backoff < ps.out' # a second look may catch the next attempt
cat ps.out
