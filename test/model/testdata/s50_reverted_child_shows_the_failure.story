# A child that stays down after its replacement failed shows that failure as its last exit.
register n1 ; register n2 ; register n3 ; start a one_for_one max=0/1s ; start b one_for_one max=0/5s sel=round_robin r.1:transient r.3:transient{rest_for_one,max=1/5s,r.2:permanent*,w2:transient} w1:temporary | b/r.1@n2 b/r.3/r.2@n3
apply a one_for_one max=1/1s w1:permanent*~ w2:transient r.2:transient*{one_for_one,max=1/1s} | a/w2@n2 b/w1@n1
tick ; tick ; running a/w2#3 | a/w1@n3
ended a/w2#3 shutdown
bump
tick ; released ; tick ; tick |  | a/w1!no_available_node b/r.1!no_available_node b/r.3/r.2!no_available_node
apply a one_for_one max=1/1s w2:transient* r.2:transient*{one_for_one,max=1/1s} w1:temporary* | a/w2@n1
+31s register n3 | a/w2@n3
+5s tick ; tick ; unfit a/w2#9
