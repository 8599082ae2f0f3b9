## Start the app, and cause the outage
sed -i "s#/tmp/#$PWD/#" app.yaml
cause_outage() { eval "$(declare -f block | sed "s#/tmp/#$PWD/#")"; block; }
cause_outage
await 'supnode show app | has max_restarts_exceeded'
## Apply it, and repeat the outage
sed -i "s#/tmp/#$PWD/#" app.yaml
cause_outage
## The worker now waits
await 'supnode show app/worker | grep "^restarts  *[5-9]"'
await 'block > listed && has backoff < listed'
cat listed
