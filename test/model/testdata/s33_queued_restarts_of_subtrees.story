# No rule orders two independent subtrees that start in one entry.
register n1 ; register n2 ; register n3 ; start a one_for_one max=0/1s w1:permanent{one_for_one,max=0/1s} w2:temporary r.1:temporary{one_for_one,max=4/1s,r.1:temporary,w1:temporary,r.3:permanent,r.2:temporary} r.3:transient*{one_for_one,max=1/5s}
+1ns restart a/r.3 | a/r.1/r.1@n3 a/r.1/w1@n2 a/r.1/r.3@n3 a/r.1/r.2@n2
+1ns restart a/w1 | a/w2@n2
running a/w2#4
running a/r.1/r.1#3
running a/r.1/w1#3
running a/r.1/r.3#3
running a/r.1/r.2#3
