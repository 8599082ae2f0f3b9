# A node's loss ends a significant child, between a sibling that would move and one that is being
# added.
register n2
register n3
start a rest_for_one max=3/1s auto=all w2:permanent w1:temporary* | a/w2@n2
running a/w2 | a/w1@n2
running a/w1
add a w3:permanent | a/w3@n2
down n2
