start_node 1
script_at greet 'echo hello; exec sleep 1000'
echo "{name: shop, children: [{id: db, command: $PWD/greet}, {id: web, command: $PWD/greet}]}" | supnode apply --watch 0 -
{ example 'logs shop'; example 'db -f'; example '--since'; example 'supnode top'; } > commands
await 'eval "$(sed -n 1p commands)" | has "web | hello"'
eval "$(sed -n 2p commands)" > followed &
await 'has hello < followed'
eval "$(sed -n 3p commands)" | has hello
await 'eval "$(sed -n 4p commands)" | has shop/db'
