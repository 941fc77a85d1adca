# An image with the program and nothing else: docker build -t concord -f deploy/Dockerfile .
FROM golang:1.27-bookworm AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# The owner of the folder differs from that of the files, and git would refuse to say which commit this is.
RUN git config --global --add safe.directory /src && deploy/build /root-of-image/bin/concord \
 && ln -s concord /root-of-image/bin/consul \
 && mkdir -p /root-of-image/etc/concord.d /root-of-image/etc/ssl/certs /root-of-image/var/lib /root-of-image/consul /empty \
 && echo 'data_dir = "/consul/data"' >/root-of-image/consul/default.hcl \
 && ln -s /dev/shm/concord-http-address /root-of-image/consul/http-address \
 && cp /etc/ssl/certs/ca-certificates.crt /root-of-image/etc/ssl/certs/ \
 && echo 'concord:x:65532:65532::/var/lib/concord:/bin/false' >/root-of-image/etc/passwd

FROM scratch
COPY --from=build /root-of-image /
COPY --from=build --chown=65532:65532 /empty /var/lib/concord
COPY --from=build --chown=65532:65532 /empty /consul/data
COPY --from=build --chown=65532:65532 /empty /consul/config
USER 65532:65532
VOLUME /var/lib/concord /consul/data
# The program then heeds the commands, folders and variables that people know from the image of Consul.
ENV CONCORD_IMAGE=/consul
EXPOSE 8300 8301 8301/udp 8302 8302/udp 8500 8501 8502 8503 8600 8600/udp
# This asks only the process, so it needs no token and no server. The agent writes its address to /consul/http-address.
HEALTHCHECK CMD ["/bin/concord", "probe"]
ENTRYPOINT ["/bin/concord"]
CMD ["agent", "-dev", "-client", "0.0.0.0"]
