# A child crashes one node after another, and one node reports its crash late.
register n1 server ; register n2 server ; register n3 server ; start a one_for_one w1 w2 | a/w1@n2 a/w2@n2
running a/w1 ; running a/w2
down n2 crash=a/w1 | a/w1@n3 a/w2@n3
register n2 server | a/w1@n1 a/w1@n3
running a/w1 ; running a/w2
+1s down n3 crash=a/w1
register n3 server
+2s tick | a/w1@n2
running a/w1
+31s down n2 | a/w1@n1
register n2 server crash=a/w1#11
running a/w1
+1s down n1 crash=memory
