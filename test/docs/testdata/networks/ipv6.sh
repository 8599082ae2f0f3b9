ip address add 2001:db8::100/64 dev lan nodad
for i in 1 2 3; do
  on $i sh -ec "ip -4 address flush dev eth0; ip address add 2001:db8::$i/64 dev eth0 nodad"
done
eval "$(example '2001:db8') --containers"
deploy_app
app_works '[2001:db8::2]'
supnode status
echo passed
