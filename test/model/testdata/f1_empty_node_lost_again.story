# CarryOn finishes handling a node's loss even if the node is lost again.
register n1 ; register n2 ; start b one_for_one w1 w2 w3 | b/w1@n2 b/w2@n2 b/w3@n2
most 1 ; down n2
register n2
down n2
carryon
