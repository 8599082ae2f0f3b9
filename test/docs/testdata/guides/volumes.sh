# TestContainerExamples runs the manifest, which needs Podman.
for i in 1 2 3; do start_node $i; done
supnode apply --watch 0 - << 'END'
name: shop
children:
  - id: db
    command: sh
    args: [-c, 'echo $SUPNODE_NODE >> nodes; echo ran on $(cat nodes); exec sleep 1000']
    dir: ${VOLUME:pgdata}
    volumes: [pgdata]
END
await 'supnode logs shop/db | has "ran on n1"'
shows 'volumes move'
await 'supnode logs shop/db | has "ran on n1 n2"'
supnode stop shop/db
shows 'volumes export'
supnode restart shop/db
await 'supnode logs shop/db | has "ran on n1 n2 n3"'
