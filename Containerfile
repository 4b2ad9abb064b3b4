# An image that stands in for InfluxDB 1.x: see docs/container.md.
#
#   docker build -f Containerfile -t localhost/tsmkit .

FROM docker.io/library/debian:12 AS build
RUN apt-get update && apt-get install -y --no-install-recommends make
WORKDIR /src
COPY . .
RUN make deps-rootfs && make -j"$(nproc)" && bash container/rootfs.sh build /rootfs

# `make image` builds from this line on, with a folder in place of the stage above.
FROM scratch
COPY --from=build /rootfs/ /
LABEL org.opencontainers.image.title=tsmkit
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    LANG=C.UTF-8 \
    TSM_DATA=/var/lib/influxdb
EXPOSE 8086
VOLUME /var/lib/influxdb
ENTRYPOINT ["/entrypoint.sh"]
CMD ["influxd"]
