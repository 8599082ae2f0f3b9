# A child that a queued manifest omits is terminated. The apply then has no changes and completes
# immediately.
register n1 ; register n2 ; register n3 ; start a one_for_one max=0/1s w1:permanent w2:permanent | a/w1@n1 a/w2@n1
apply a one_for_one max=0/1s w2:permanent
running a/w1#2
terminate a/w1
running a/w2#2
