## Now change both `v1`
sed -i s/v1/v2/ shop.yaml
block
## change both `v2`
sed -i s/v2/broken/ shop.yaml
exits 1 block
## Return to the last version
block | has migrate
supnode wait shop > /dev/null
## Set `count` to 4
ETAG=$(sed -n 's/^# etag: //p' shop.yaml)
sed -i 's/count: 3/count: 4/' shop.yaml
block
exits 1 block | has 'supervisor "shop" has changed' > /dev/null
## takes the whole app offline
echo 'offset 42' | supnode children checkpoint put shop/web.1 - > /dev/null
block
test "$(supnode children checkpoint get shop/web.1)" = 'offset 42'
