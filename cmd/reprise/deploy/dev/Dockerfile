# The development image, which stands in for apache/kafka. At the top of the repository, run `make dev-image`.

FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION
RUN CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-s -X main.version=$VERSION" -o /out/ ./cmd/reprise ./cmd/reprise/deploy/dev/tools \
    && CGO_ENABLED=0 go run -trimpath ./cmd/reprise/deploy/pack --image-licenses /out ./cmd/reprise/deploy/dev/tools

# Like apache/kafka, this is Alpine Linux with bash, so scripts and health checks find the same sh, nc and wget.
FROM bash:5.2
COPY --from=build /src/LICENSE /out/THIRD_PARTY_LICENSES /
COPY --from=build /out/reprise /usr/bin/
COPY --from=build /out/tools /opt/kafka/libexec/
COPY --from=build /src/cmd/reprise/deploy/dev/entrypoint /src/cmd/reprise/deploy/dev/run /etc/kafka/docker/
RUN ln -sf /usr/local/bin/bash /bin/bash \
    && chmod 755 /etc/kafka/docker/* \
    && echo 'appuser:x:1000:1000::/home/appuser:/bin/bash' >>/etc/passwd \
    && echo 'appuser:x:1000:' >>/etc/group \
    && mkdir -p /home/appuser /opt/kafka/bin /var/lib/kafka/data /etc/kafka/secrets /mnt/shared/config /etc/confluent/docker \
    && for name in topics configs broker-api-versions cluster metadata-quorum console-producer console-consumer \
        consumer-groups get-offsets acls storage server-start; do \
        ln -s ../libexec/tools "/opt/kafka/bin/kafka-$name.sh"; \
    done \
    # Testcontainers' modules for Go, Python and Node.js start Confluent's image, and edit its scripts first.
    && cd /etc/confluent/docker \
    && ln -s /etc/kafka/docker/run run \
    && ln -s /etc/kafka/docker/run launch \
    && for name in bash-config configure ensure; do echo '#!/bin/sh' >"$name" && chmod 755 "$name"; done \
    && chown 1000:0 . bash-config configure ensure /home/appuser /var/lib/kafka /var/lib/kafka/data \
    && chmod g+w /var/lib/kafka /var/lib/kafka/data
ENV PATH=$PATH:/opt/kafka/bin
# The user of apache/kafka, so that a volume that it has written can be used.
USER 1000:1000
VOLUME /var/lib/kafka/data
EXPOSE 9092 8081
ENTRYPOINT ["/etc/kafka/docker/entrypoint"]
CMD ["/etc/kafka/docker/run"]
