# A placement ends the backoff, so a later failure without one lets a rollout continue inside the subtree.
register n1 server ; register n2 server ; register n3 server ; start a one_for_one max=0/1s r.1:permanent*{rest_for_one,max=0/5s,w1:transient} r.3:transient | a/r.3@n2 a/r.1/w1@n3
running a/r.3
running a/r.1/w1
down n3
ended a/r.1/r.2 shutdown | a/r.1/w1@n1
apply a one_for_one max=1/1s r.1:permanent*{rest_for_one,max=0/5s} r.3:transient*
ended a/r.1/w1 node_down | a/r.1/w1@n1
register n3 server
unfit a/r.1/w1 ; ended a/r.3 killed | a/r.3@n2
+31s left n1 | a/r.1/w1@n3
running a/r.3
unfit a/r.1/w1
