# nginx imitates the CDN: it verifies the origin's certificate, and appends its client to X-Forwarded-For.
needs /usr/sbin/nginx
program /opt/shop/web
cdn=198.51.100.1 visitor=203.0.113.7
for address in $cdn $visitor; do ip address add $address/32 dev lo; done
start_node 1 $'routes:\n  http: 127.0.0.1:80\n  https: 127.0.0.1:443'
supnode tls init --dir tls origin=shop.example.com
cp tls/origin* .
shows 'origin.pem'
example 'name: shop' | supnode apply -

cat > nginx.conf << END
daemon off; master_process off; user root; pid nginx.pid; events {}
http {
  access_log off; client_max_body_size 0;
  client_body_temp_path tmp; fastcgi_temp_path tmp; proxy_temp_path tmp; scgi_temp_path tmp; uwsgi_temp_path tmp;
  proxy_bind $cdn;
  proxy_set_header Host shop.example.com;
  proxy_set_header X-Forwarded-For \$proxy_add_x_forwarded_for;
  proxy_ssl_server_name on; proxy_ssl_name shop.example.com;
  proxy_ssl_verify on; proxy_ssl_trusted_certificate $PWD/tls/ca.pem;
  server { listen $cdn:8443; location / { proxy_pass https://127.0.0.1; } }
  server { listen $cdn:8080; location / { proxy_pass http://127.0.0.1; } }
}
END
/usr/sbin/nginx -e stderr -p "$PWD" -c nginx.conf 2> nginx.log &
visit() { curl -sSi --noproxy '*' --interface $visitor "$@"; }
await 'visit $cdn:8443 | has "X-Forwarded-For: $cdn"'
visit $cdn:8080 | has 'Location: https://shop.example.com'

example 'trusted_proxies' | tail -n +2 >> n1.yaml
eval "$(example 'nodes restart')"
await 'visit $cdn:8443 | has "X-Forwarded-For: $visitor, $cdn"'
visit -H 'X-Forwarded-For: 192.0.2.1' $cdn:8443 | has "X-Forwarded-For: 192.0.2.1, $visitor, $cdn"
access_log() { shows 'logs shop --access'; }
await access_log

# A visitor who bypasses the CDN cannot name another address.
visit -k --connect-to ::127.0.0.1: -H 'X-Forwarded-For: 192.0.2.1' https://shop.example.com | has "X-Forwarded-For: $visitor"
