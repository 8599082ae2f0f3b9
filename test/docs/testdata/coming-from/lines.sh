page=$ROOT/docs/start/coming-from.md
start_node 1
script_at prepare 'echo prepared'
serve() { script_at serve "trap 'echo reloaded' USR2; echo \"version $1 for [\${QUEUE-}]\"; while :; do sleep 0.1; done"; }
deploy() { echo "{name: $1, children: [{id: app, command: /bin/sh, dir: $PWD, $2}]}" | supnode apply --watch 0 -; }

# The job of the recipe runs every step of another line.
args=$(example 'id: release' | grep -o 'args: .*migrate.*\]' | sed 's,./manage.py migrate,A=1 ./prepare \&\& touch migrated,')
deploy release "$args, restart: transient, ready: {exit: true}"
test -e migrated

# Each translation does what its line does, and a reload signal reaches the program.
serve 1
n=0
while IFS='`' read -r _ line _ translation _; do
  deploy "line$((++n))" "args: [-c, '$translation']"
  await "supnode logs line$n | has 'version 1'"
  [[ $line != *prepare* ]] || supnode logs line$n | has prepared
  [[ $line != *QUEUE* ]] || supnode logs line$n | has '[mail]'
  supnode children signal line$n/app USR2
  await "supnode logs line$n | has reloaded"
done < <(grep '^|.*\./serve' "$page")
test $n -ge 4

# The translation of pm2 reload loads new code, which an apply does not.
deploy web 'args: [-c, exec ./serve], count: 2'
await 'test $(supnode logs web | grep -c "version 1") = 2'
serve 2
deploy web 'args: [-c, exec ./serve], count: 2'
supnode logs web | exits 1 grep 'version 2'
eval "$(grep '^| `pm2 reload`' "$page" | grep -o 'supnode [^`]*')"
await 'test $(supnode logs web | grep -c "version 2") = 2'
