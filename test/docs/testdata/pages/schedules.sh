## Create a job that fails
exits 3 block
## Put the number from the last column
RUN=$(supnode schedules history sync | awk '/failed/ {print $NF}') block
