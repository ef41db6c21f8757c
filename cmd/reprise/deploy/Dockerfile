# At the top of the repository:
#
#   docker build -f cmd/reprise/deploy/Dockerfile --build-arg VERSION=$(git rev-parse --short=12 HEAD) -t reprise:dev .

FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION
RUN CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-s -X main.version=$VERSION" -o /out/reprise ./cmd/reprise \
    && CGO_ENABLED=0 go run -trimpath ./cmd/reprise/deploy/pack --image-licenses /out \
    && mkdir -p /out/writable/data /out/writable/tmp

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/LICENSE /out/THIRD_PARTY_LICENSES /
COPY --from=build /out/reprise /usr/bin/
# A new volume takes its owner from the image's folder.
COPY --from=build --chown=10001:10001 /out/writable/ /
ENV PATH=/usr/bin
# The user is a number, because Kubernetes cannot check runAsNonRoot for a name.
USER 10001:10001
WORKDIR /data
VOLUME /data
EXPOSE 9092 9640
ENTRYPOINT ["reprise"]
# A service of a CI job has variables, but no command.
CMD ["serve"]
