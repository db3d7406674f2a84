# A worker in an image of its own, with the Python and the pylance that it needs.
#
#   make worker-image     builds it with buildah or docker
#
# BASE is any image with Python 3.10 or newer and its venv. The context has one wheel of lancemaster.
ARG BASE=docker.io/library/python:3.14-slim
FROM ${BASE}

LABEL org.opencontainers.image.title="lancemaster worker" \
      org.opencontainers.image.description="Builds the indexes of Lance tables" \
      org.opencontainers.image.licenses="Apache-2.0"

COPY *.whl /tmp/
RUN python3 -m venv /opt/lancemaster && \
    /opt/lancemaster/bin/pip install --no-cache-dir "$(echo /tmp/*.whl)[worker]" && \
    rm /tmp/*.whl
ENV PATH=/opt/lancemaster/bin:$PATH

# Temporary files can be as large as an index: mount a volume at /tmp.
USER 65532:65532
WORKDIR /tmp

# jobs, heartbeats
EXPOSE 9060 9050

ENTRYPOINT ["lancemaster"]
CMD ["worker"]
