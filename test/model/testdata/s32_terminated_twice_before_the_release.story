# Two requests terminate an unstarted tree during the hold after a restore.
register n1
bump
start b one_for_all w2:permanent w1:permanent{one_for_one}
terminate b/w1
terminate b/w1
released
