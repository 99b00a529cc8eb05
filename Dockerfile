# The image for helios-atlasd (the default), helios-smtp and the mailbox of docker-compose.yml.

FROM node:26-slim AS build
WORKDIR /app
COPY package.json package-lock.json .npmrc ./
RUN npm ci
COPY tsconfig.json tsconfig.build.json ./
COPY scripts ./scripts
COPY src ./src
COPY bin ./bin
# What --version shows: --build-arg COMMIT=$(git rev-parse HEAD)
ARG COMMIT
RUN HELIOS_COMMIT=$COMMIT npm run build && npm run warm-up && npm prune --omit=dev

FROM node:26-slim
# The store accepts other containers once it has a password (HELIOS_REQUIREPASS_FILE), or with
# HELIOS_PROTECTED_MODE=no.
ENV NODE_ENV=production SMTP_HOST=0.0.0.0 METRICS_HOST=0.0.0.0
# Operators expect redis-cli, or valkey-cli, in the container of their store. docker-compose.yml runs openssl.
RUN apt-get update && apt-get install -y --no-install-recommends redis-tools openssl && rm -rf /var/lib/apt/lists/* \
  && ln -s redis-cli /usr/bin/valkey-cli
WORKDIR /app
COPY --from=build /app/package.json ./
COPY --from=build /app/node_modules ./node_modules
COPY --from=build /app/dist ./dist
COPY bin ./bin
COPY cluster-configs ./cluster-configs
COPY docs ./docs
COPY examples ./examples
# Without -data-dir the data is in ./data.
RUN mkdir /data && chown node:node /data && ln -s /data data \
  && ln -s /app/bin/helios-atlasd /usr/bin/redis-server && ln -s redis-server /usr/bin/valkey-server
# The programs start as root and switch to the owner of the volume; see bin/container.mjs.
# The group lets them tell this default from an explicit --user 0.
USER root:node
# /dev/shm is writable even if the root file system is read-only.
ENV HOME=/home/node HELIOS_IMAGE_VOLUME=/data HELIOS_IMAGE_PROBE=/dev/shm/helios-probe.json
VOLUME /data
# Redis clients, members, gateway, metrics
EXPOSE 6379 7000 8443 9090
HEALTHCHECK --interval=5s --timeout=3s --start-period=15s --retries=3 \
  CMD ["node", "dist/cli/health.js"]
# The script execs node, so node is process 1 and receives SIGTERM.
ENTRYPOINT ["/app/bin/docker-entrypoint"]
CMD ["-data-dir=/data"]
