for name in curl /usr/sbin/nginx; do needs $name; done
fpm=$(compgen -G '/usr/sbin/php-fpm*' | head -n 1) || needs php-fpm
for dir in /srv /var/lib; do mount -n -t tmpfs tmpfs $dir; done
mkdir /srv/blog /var/lib/blog
echo '<?php echo "PHP answers";' > /srv/blog/index.php
for i in 1 2; do start_node $i; done

# The nodes of this test run their commands as root.
example 'name: blog' |
  sed "s#/usr/sbin/php-fpm8.2#$fpm#; s/--nodaemonize,/& --allow-to-run-as-root,/; s/daemon off;/& user root;/" > blog.yaml
supnode apply blog.yaml
await 'curl -s 127.0.0.1:8080 | has "PHP answers"'

# php-fpm moves to the other node, where it has another port, and nginx stays.
sed -i 's/^    id: php/&\n    selector: {node: n2}/' blog.yaml
supnode apply blog.yaml
supnode show blog/php -o json | has '"node": "n2"'
supnode show blog/nginx -o json | has '"node": "n1"'
await 'curl -s 127.0.0.1:8080 | has "PHP answers"'
