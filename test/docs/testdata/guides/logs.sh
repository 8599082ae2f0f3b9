start_node 1
script_at greet 'echo hello; exec sleep 1000'
echo "{name: shop, children: [{id: db, command: $PWD/greet}, {id: web, command: $PWD/greet}]}" | supnode apply --watch 0 -
output() { shows 'logs shop'; }
await output
eval "$(example 'db -f')" > followed &
await 'has hello < followed'
eval "$(example '--since')" | has hello
eval "$(example 'sort -s')" | awk '{print $3}' > times
[ "$(wc -l < times)" = 2 ]
sort -c times
usage() { shows 'supnode top'; }
await usage
