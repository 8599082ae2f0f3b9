## Add the third host
before=$(supnode ps | awk '{print $1, $3, $4}')
block
test "$(supnode ps | awk '{print $1, $3, $4}')" = "$before"
## Spread them over the new hosts
block
await 'test "$(supnode ps | grep -w running | grep -ow "n[123]" | sort -u | wc -l)" = 3'
