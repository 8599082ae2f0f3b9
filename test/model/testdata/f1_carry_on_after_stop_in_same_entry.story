# CarryOn succeeds without effect in the entry that stops an incomplete start, and is stale afterwards.
register n1 ; register n2 ; register n3 ; start a one_for_one max=0/1s w1:temporary | a/w1@n1
running a/w1#2
terminate a/w1
most 1 ; add a w2:permanent{one_for_one,max=0/1s,w1:temporary,w2:permanent,r.1:permanent} | a/w2/w1@n1
+2s restart a/w2 ; tick ; carryon ; tick
carryon
