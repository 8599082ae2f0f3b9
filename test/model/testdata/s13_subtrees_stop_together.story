# A failed start stops two sub-supervisors together, so no rule orders their events.
register n1 ; register n2 ; register n3 ; start b rest_for_one max=0/1s
apply b rest_for_one max=0/1s w1:permanent{one_for_one,max=0/1s,w1:permanent,w2:temporary} w2:permanent{rest_for_one,max=0/1s,w1:temporary,w2:permanent} r.1:permanent | b/w1/w1@n1 b/w1/w2@n1
bump ; released
apply b one_for_one max=0/1s w1:permanent w2:permanent{one_for_one,max=0/1s,w1:permanent} |  | b/w1/w1!no_available_node b/w1/w2!no_available_node
tick ; add b/w2 w1:permanent@n1 ; register n1 ; tick | b/w2/w1@n1
tick
most 1 ; initfailed b/w2/w1#6 | b/r.1@n1
tick
running b/r.1#8
bump
released |  | b/r.1!no_available_node
+2s start a one_for_one max=0/1s sel=round_robin stop=together r.1:permanent{one_for_one,max=0/1s} r.2:temporary w1:transient{one_for_one,max=4/1s,stop=together,w2:permanent,r.3:temporary,r.1:transient} w2:temporary |  | b/r.1!no_available_node a/r.2!no_available_node a/w2!no_available_node a/w1/r.3!no_available_node a/w1/r.1!no_available_node
register n1 ; register n2 ; register n3 ; start b rest_for_one max=0/1s
