# TestComposeProjectOnThreeHosts runs this project.
example 'name: shop' > compose.yaml
install -D -m 644 <(echo FROM scratch) web/Dockerfile
touch app.env
export DB_PASSWORD=example
shows 'supnode validate'

sed -i 's/^  redis:$/&\n    cap_drop: [ALL]\n    ports: ["53:53\/udp"]/' compose.yaml
(supnode validate compose.yaml 2>&1 || echo "status $?") | has cap_drop | has udp | has "status 2"
(supnode validate compose.yaml 2>&1 || true) | sed -n '/^# Save this/,$p' > printed
mv printed compose.supnode.yaml
has "$(example 'accept:' | sed -n 2p)" < compose.supnode.yaml
supnode validate compose.yaml compose.supnode.yaml
