# S20: repeated crashes back off by 1s, 2s, 4s, 4s. An early placement is ignored, a long run resets
# the delay, a manual restart skips it, and the child's group waits too.
register n1
start a rest_for_one max=9/5s w1:permanent~ w2:transient | a/w1@n1
running a/w1 | a/w2@n1
running a/w2
ended a/w1 error
ended a/w2 shutdown | a/w1@n1
+1s tick | a/w1@n1
initfailed a/w1 | a/w1@n1
+2s tick | a/w1@n1
running a/w1 | a/w2@n1
running a/w2
+5s ended a/w1 error
ended a/w2 shutdown
+1s tick | a/w1@n1
running a/w1 | a/w2@n1
ended a/w1 error
ended a/w2 shutdown
restart a/w1 | a/w1@n1
running a/w1 | a/w2@n1
