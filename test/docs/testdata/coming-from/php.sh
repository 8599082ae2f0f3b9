for name in curl /usr/sbin/nginx; do needs $name; done
fpm=$(compgen -G '/usr/sbin/php-fpm*' | head -n 1) || needs php-fpm
for dir in /srv /var/lib; do mount -n -t tmpfs tmpfs $dir; done
mkdir /srv/blog /var/lib/blog
echo '<?php echo "PHP answers";' > /srv/blog/index.php
start_node 1

# The nodes of this test run their commands as root, and so in the /tmp of this machine.
example 'name: blog' |
  sed "s#/usr/sbin/php-fpm8.2#$fpm#; s/--nodaemonize,/& --allow-to-run-as-root,/; s/daemon off;/& user root;/; s#/tmp/php#/var/lib/php#" > blog.yaml
supnode apply blog.yaml
await 'curl -s 127.0.0.1:8080 | has "PHP answers"'
