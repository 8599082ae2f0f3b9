# The key of a request that was refused as busy can be used again.
register n1 ; start a one_for_one max=3/5s
start a one_for_one max=3/1s
apply a one_for_one max=3/5s auto=all
add a
add a r.2:temporary* | a/r.2@n1
running a/r.2
add a
bump ; released
start a one_for_one max=0/1s r.2:transient |  | a/r.2!no_available_node
most 1 ; apply a one_for_one max=0/1s w2:transient@n3 w1:transient* ; add a ; terminate a/w1
again k10
