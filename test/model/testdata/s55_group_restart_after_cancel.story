# A child that a cancelled apply is still stopping is not stopped again for a group restart.
register n1 ; register n2 ; register n3 ; start a one_for_all max=0/1s w1:temporary
tick | a/w1@n1
running a/w1#3
ended a/w1#3 normal
stop a ; down n1 ; tick
tick
apply a one_for_all max=0/1s w1:temporary w2:permanent ; leader n1 ; tick | a/w1@n3
tick
tick
running a/w1#8 | a/w2@n2
+31s initfailed a/w2#11
down n3
apply a one_for_all max=3/1s auto=any w2:permanent r.1:transient r.3:permanent* | a/w2@n2
+31s running a/w2#14 | a/r.1@n2
running a/r.1#15 | a/r.3@n2
register n1
+2s running a/r.3#16
+31s apply a one_for_all max=3/1s auto=any sel=round_robin r.1:transient
+5s register n3
cancel a
bump ; released
