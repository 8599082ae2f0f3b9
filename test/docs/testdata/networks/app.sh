# Follows hosts.sh, and precedes each script in this directory.
echo "* $(cat "$SHARED/key.pub")" >> known_hosts
mkdir -p image/{bin,www}
cp "$(command -v busybox)" image/bin
head -c 1M /dev/urandom > image/www/large

# deploy_app runs a container on n1 that fetches a large file from its sibling on n3.
deploy_app() {
  local i
  for i in 1 2 3; do
    on $i sh -ec 'mkdir -p /etc/containers; cd /etc/containers
      echo "{\"default\": [{\"type\": \"insecureAcceptAnything\"}]}" > policy.json
      printf "[containers]\ndefault_ulimits = [\"nofile=1024:1024\", \"nproc=4096:4096\"]\n" > containers.conf'
  done
  tar -cC image . | on 1 podman import -q - built
  on 1 podman save built > image.tar
  cat > shop.yaml << 'END'
name: shop
x-image: &image {image: ./image.tar, command: /bin/busybox}
children:
  - {<<: *image, id: files, selector: {node: n3}, args: [httpd, -f, -p, 80, -h, /www], container_port: 80, publish: "[::]:8080"}
  - {<<: *image, id: client, selector: {node: n1}, args: [sleep, 1000]}
END
  supnode apply shop.yaml
}

# app_works ADDRESS fetches the file through a name, and through the published port at an address.
app_works() {
  await 'supnode exec shop/client -- /bin/busybox wget -qO- files/large < /dev/null | cmp - image/www/large'
  await "curl -g http://$1:8080/large | cmp - image/www/large"
}
