# No rule orders the stops of two subtrees that an apply removes.
register n1
apply a one_for_one max=2/1s w1:temporary{one_for_one,max=2/5s,stop=together,w2:transient} r.2:permanent | a/r.2@n1
running a/w1/r.1 | a/w1/w2@n1
running a/r.2
running a/w1/w2
apply a one_for_one max=2/1s r.2:permanent{rest_for_one,max=0/5s,r.1:permanent} w2:permanent
bump ; released
tick |  | a/w2!no_available_node
apply a one_for_one max=2/1s |  | a/r.2/r.1!no_available_node
