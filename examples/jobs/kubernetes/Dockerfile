# First build the program: CGO_ENABLED=0 go build -o examples/jobs/kubernetes/jobs ./examples/jobs
FROM scratch
COPY jobs /jobs
ENTRYPOINT ["/jobs"]
