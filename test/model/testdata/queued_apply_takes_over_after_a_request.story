# An apply that waits behind a blocked start takes over when the next request is queued.
register n2 server
start a one_for_all max=2/1s
add a r.3:permanent{rest_for_one,max=2/5s,r.1:permanent,r.2:permanent*} | a/r.3/r.1@n2
running a/r.3/r.1
apply a one_for_all max=4/5s
bump ; released
tick |  | a/r.3/r.1!no_available_node
restart a/r.2
