# A group restart during an apply reruns an exited child, even if the apply is then reverted.
register n1 ; register n2 ; register n3 ; start a rest_for_one max=0/1s
start b rest_for_one max=0/1s w1:transient | b/w1@n1
running b/w1#3
+2s ended b/w1#3 shutdown
drain n2
+1s terminate b/w1
down n1
apply a rest_for_one max=0/5s w2:transient* r.1:transient*%1 w1:transient | a/w2@n3
+31s running a/w2#9 |  | a/r.1!no_available_node
ended a/w2#9 normal
+31s apply b rest_for_one max=0/1s w2:transient | a/w1@n3 b/w2@n3
register n1
running b/w2#12
running a/w1#12 ; tick
+1ns apply a rest_for_one max=2/5s auto=all sel=round_robin w1:transient^a r.3:temporary^b w2:permanent* r.1:temporary
ended b/w2#12 killed ; tick
+2s ended a/w1#12 node_down | a/w1@n1
bump ; released
tick |  | a/w1!no_available_node
