# docs/guides/functions.md says how to build the program.
FROM scratch
COPY jobs /jobs
ENTRYPOINT ["/jobs"]
