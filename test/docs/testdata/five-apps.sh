# Follows the tutorial and the CI guide. After its first apply, each of five apps needs only its own token.
visit() { command curl -fsS --cacert root.pem --connect-to ::10.0.0.1: "https://$1"; }

# blog and jobs are commands, api is a container, wiki is a Compose project, and shop is the tutorial's.
# manifest APP NAME HOST VERSION writes the file with which a kind of app is deployed, and prints the arguments of apply.
manifest() {
  mkdir -p "$2/site"
  echo "$4" > "$2/site/index.html"
  case $1 in
  blog | jobs) cat > "$2/app.yaml" << END
name: $2
children:
  - {id: web, command: /usr/bin/python3, args: [-m, http.server, "\${PORT}"], user: auto, bundle: ./site, count: 1,
     secrets: {KEY: $2.key}, ready: {http: /}, route: $3}
  - {id: db, command: /bin/sleep, args: [10000], user: auto, volumes: [data], env: {DATA: "\${VOLUME:data}"}}
END
    echo "$2/app.yaml" ;;
  api | shop) cat > "$2/app.yaml" << END
name: $2
children:
  - {id: web, image: "registry.example.com/shop/web:2.1", command: /usr/bin/python3, args: [-m, http.server, -d, /site, 80],
     container_port: 80, bundle: ./site, volumes: ["\${BUNDLE_DIR}:/site"], count: 1, secrets: {KEY: $2.key}, ready: {http: /}, route: $3}
  - {id: db, image: "registry.example.com/shop/web:2.1", command: /bin/sleep, args: [10000], volumes: ["data:/data"], env: {DATA: /data}}
END
    echo "$2/app.yaml" ;;
  wiki) cat > "$2/compose.yaml" << END
services:
  web:
    image: registry.example.com/shop/web:2.1
    command: [/usr/bin/python3, -m, http.server, -d, /site, "80"]
    init: true
    restart: always
    expose: [80]
    volumes: ["./site:/site:ro"]
    environment: {ADMIN_PASSWORD: "password-$4"}
    x-supnode: {route: $3}
  db: {image: "registry.example.com/shop/web:2.1", command: [/bin/sleep, "10000"], init: true, restart: always, volumes: ["data:/data"], environment: {DATA: /data}}
volumes: {data: {}}
END
    echo "-p $2 $2/compose.yaml" ;;
  esac
}

apps='blog jobs api wiki shop'
supnode rm --force shop
for app in $apps; do
  echo first | supnode secrets put $app.key
  supnode apply --watch 0 --confirm-origin $(manifest $app $app $app.example.com v1)
  supnode token create $app-deploys --role operator --app $app --app "$app-pr-*" --host $app.example.com --host "*.$app.example.com" --data > $app.out
done

for app in $apps; do
  job() { as $app.out supnode "$@"; }
  job apply --watch 0 $(manifest $app $app $app.example.com v2)
  await "visit $app.example.com | grep v2"
  job rollback $app
  await "visit $app.example.com | grep v1"
  echo second | job secrets put $app.key
  [ $app = wiki ] || job scale $app/web 2
  job run --from $app/web -- /bin/echo one-off | has one-off
  job logs $app | has GET
  job logs $app --access | has $app.example.com
  job maintenance on $app
  job maintenance off $app

  job exec $app/db -- sh -c 'echo order > "$DATA/orders"'
  job backups run $app/data
  job exec $app/db -- sh -c 'rm "$DATA/orders"'
  job backups history $app/data | has $app/data
  job volumes restore $app/data --yes
  job exec $app/db -- sh -c 'cat "$DATA/orders"' | has order

  echo preview | job secrets put $app-pr-1.key
  job apply --watch 0 $(manifest $app $app-pr-1 pr-1.$app.example.com v3)
  await "visit pr-1.$app.example.com | grep v3"
  job rm --force $app-pr-1
  job volumes rm $app-pr-1/data --yes
  job secrets rm $app-pr-1.key

  for command in ps status events top "top $app" "history $app" "sup export $app" "wait $app" "children show $app/db" 'nodes list' \
    'nodes show n1' 'cluster show' 'secrets list' 'volumes list' 'backups list' 'images list' 'schedules list'; do
    job $command > seen 2>&1 || [ "$command" = status ] # which also fails for the problems of a busy host
    exits 1 grep -E 'Permission denied|is limited to' seen
    exits 1 grep -wE "$(printf '%s\n' $apps | grep -vx "$app\|shop" | paste -sd '|')" seen
  done
done

# No command gains privileges, and no link leads out of a bundle.
as blog.out supnode exec blog/db -- grep NoNewPrivs /proc/self/status | has 1
as blog.out supnode run --from blog/db -- grep NoNewPrivs /proc/self/status | has 1
supnode run plain --wait -- grep NoNewPrivs /proc/self/status | has 0
manifest api api api.example.com v4
ln -s /etc api/site/link
sed -i 's,{BUNDLE_DIR}:,{BUNDLE_DIR}/link:,' api/app.yaml
exits 1 as api.out supnode apply api/app.yaml | has 'leads out of'
echo passed
