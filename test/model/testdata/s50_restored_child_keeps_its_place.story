# A removed child returns to its place in the start order when its successor finds no node.
register n1 ; register n2 ; register n3 ; start a one_for_one max=0/1s w1:permanent{one_for_one,max=0/1s}
apply a one_for_one max=1/1s r.3:permanent w1:permanent{one_for_one,max=0/1s,w1:permanent} w2:temporary r.1:permanent | a/w1/w1@n1
running a/w1/w1#3 | a/r.3@n1 a/w2@n2 a/r.1@n3
running a/r.3#4
running a/w2#4
running a/r.1#4
+5s move a/r.3#4
+5s ended a/w2#4 shutdown
ended a/r.1#4 error | a/r.1@n1
apply a one_for_one max=0/5s w2:transient
bump ; released
tick |  | a/w2!no_available_node a/w1/w1!no_available_node
