# An apply starts a tree in which a child loses its node. The request still waits for the tree, so
# the next apply must queue.
register n1
start a one_for_all max=3/5s w1 | a/w1@n1
running a/w1
apply a one_for_all max=3/5s w1 w2{one_for_one,max=3/5s,w3,w4} | a/w2/w3@n1 a/w2/w4@n1
running a/w2/w3
ended a/w2/w3 error | | a/w2/w3!no_available_node
apply a one_for_all max=3/5s w1 w2{one_for_one,max=3/5s,w4}
tick
running a/w2/w4
tick | a/w2/w4@n1
running a/w2/w4
