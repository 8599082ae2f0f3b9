# One rsyslog runs the guide's configuration, and another is the log server.
needs /usr/sbin/rsyslogd
start_node 1 'routes: {http: 127.0.0.1:80}'
cat > server.conf << END
global(maxMessageSize="1m")
module(load="imtcp")
input(type="imtcp" address="127.0.0.1" port="514")
action(type="omfile" file="$PWD/received")
END
{
  echo "module(load=\"imuxsock\" SysSock.Use=\"off\") global(workDirectory=\"$PWD\")" # as Debian's file, which precedes it
  example 'imfile' | sed "s#/var/lib/supnode#$PWD/n1#; s/logs.example.com/127.0.0.1/"
} > host.conf
for name in server host; do /usr/sbin/rsyslogd -n -f "$PWD/$name.conf" -i "$PWD/$name.pid" 2> $name.log & done

# The app is deployed after the collector has started.
script_at greet 'echo hello; printf "%0100000d\n" 4711; exec sleep 1000'
program /opt/shop/api
supnode apply --watch 0 - << END
name: shop
children:
  - {id: web, count: 1, command: $PWD/greet}
  - {id: api, command: /opt/shop/api, route: {hosts: [shop.example.com], tls: off}}
  - {id: jobs, supervisor: {children: [{id: mail, command: $PWD/greet}]}}
END
line=$(example 'supnode shop/web.1')
await 'grep "web.1 hello" received | fits "$line"'
await 'grep -q "web.1 0*4711$" received'
await 'grep "mail hello" received'
await 'curl -fsS -H "Host: shop.example.com" 127.0.0.1/cart'
await 'grep "shop/@access .*path=/cart" received'
