# A rebalance during a rollout uses the new manifest's selector.
register n1 ; register n2 ; register n3 ; start b one_for_one max=0/1s w1:temporary w2:temporary w3:permanent w4:temporary
tick | b/w1@n3 b/w2@n1 b/w3@n3 b/w4@n2
tick ; tick ; add b w2:transient ; running b/w1#3
+5s start a one_for_one max=3/5s w2:permanent w4:temporary w5:permanent* w3:transient
initfailed b/w2#3 | a/w2@n2 a/w4@n1 a/w5@n2
+5s tick | a/w3@n1
running b/w3#3
ended b/w4#3 shutdown
ended b/w3#3 shutdown
ended b/w1#3 shutdown
running a/w2#6
running a/w4#6
running a/w5#6
running a/w3#7
tick
ended a/w5#6 shutdown | a/w5@n1
+1s ended a/w4#6 killed
+5s moved a/w2#6 error | a/w2@n2
+2s ended a/w3#7 killed | a/w3@n3
+1ns restart a/w5
+5s running a/w3#20
running a/w2#19
ended a/w5#17 shutdown | a/w5@n2
running a/w5#24
tick
+1s apply a one_for_one max=3/1s auto=any sel=round_robin
+1ns rebalance
