# What a node in the image starts with. A file that is mounted over this one (/etc/lancemaster/lancemaster.yaml)
# takes its place as a whole; the image sets no variable that would win over it. Every key with its meaning is
# in deploy/config/lancemaster.yaml.
data_dir: /var/lib/lancemaster/data
# The API stays on the container's own loopback, where `docker exec` reaches it, until it has certificates; see
# docs/deploy.md.
log: {format: json}
