# lancemaster in an image of its own: two static programs, the CA certificates, nothing else.
#
#   make image            builds it with buildah or docker; see .make/package.mk
#
# The context is the folder that `make image-context` fills: bin/, ca-certificates.crt, lancemaster.yaml, and lib/
# with the empty data directory.
FROM scratch

LABEL org.opencontainers.image.title="lancemaster" \
      org.opencontainers.image.description="Raft-replicated master for Lance index jobs" \
      org.opencontainers.image.licenses="Apache-2.0"

COPY bin/lancemaster bin/lanceworker-stub /usr/bin/
# Public CAs, for refreshers with a certificate of a public CA. Give your own with tls.ca_file and --refresh-ca.
COPY ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# Any uid may make its data directory below this one, which is writable for all: not every builder gives
# the top folder of what it copies the mode that it is told, so it is a folder below that.
COPY --chown=65532:65532 lib/ /var/lib/

# Not root, and no name is needed: there is no /etc/passwd.
USER 65532:65532
WORKDIR /var/lib/lancemaster
VOLUME /var/lib/lancemaster

# What is set differs from the defaults in a file, which a mounted one replaces: variables would win over it.
# A file that names no data directory has it in the volume too, since a relative one is below WORKDIR.
COPY lancemaster.yaml /etc/lancemaster/lancemaster.yaml
ENV LANCEMASTER_CONFIG=/etc/lancemaster/lancemaster.yaml

# report, raft, http
EXPOSE 9020 9010 8030

# Liveness, which no quorum is needed for; it also works where http.tls is on. What is ready to be sent work is /readyz.
HEALTHCHECK --interval=10s --timeout=5s --start-period=20s --retries=3 \
    CMD ["/usr/bin/lancemaster", "health", "--live"]

ENTRYPOINT ["/usr/bin/lancemaster"]
CMD ["serve"]
