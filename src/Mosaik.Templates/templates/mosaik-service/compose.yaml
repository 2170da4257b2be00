# Three replicas on one machine, at localhost:8081, 8082 and 8083.
#   git check-ignore -q .env || printf '\n.env\n' >>.gitignore
#   echo "MOSAIK_KEY=$(openssl rand -hex 32)" >.env
#   docker compose up --build --detach
#   docker compose exec replica-1 mosaik status
name: mosaik-service-1

x-network: &network
  Mosaik__Network: "PROJECT_NAME"
  Mosaik__Key: ${MOSAIK_KEY:?put a random network key into the file .env}
  Mosaik__Peers: dns:nodes:7001
  Mosaik__ClusterId: # optional; an id in .env overrides the recorded one

# The replicas record their cluster's id on the host, so that they never start empty after losing their volumes. To start empty on purpose:
#   docker compose down --volumes && docker compose run --rm --entrypoint rm replica-1 /record/cluster-id
x-record: &record ./.mosaik-cluster:/record:z

x-container: &container
  build: { context: ., additional_contexts: { feed: "${MOSAIK_FEED:-~/feed}" } }
  init: true # Linux ignores the abort signal of PID 1, so a crashed .NET process could keep running
  read_only: true
  tmpfs: [ /tmp ]
  cap_drop: [ ALL ]

x-replica: &replica
  <<: *container
  restart: unless-stopped
  stop_grace_period: 40s # a host may take 30 s to stop; the default is 10 s
  mem_limit: 512m
  depends_on: { record: { condition: service_completed_successfully } }
  networks: { default: { aliases: [ nodes ] } }
  environment:
    <<: *network
    Mosaik__Listen: 0.0.0.0:7001
    Mosaik__Replicas: 3
    Mosaik__DataDirectory: /data/mosaik
    MOSAIK_CLUSTER_RECORD: /record/cluster-id

services:
  replica-1: { <<: *replica, hostname: replica-1, ports: [ "127.0.0.1:8081:8080" ], volumes: [ "data-1:/data", *record ] }
  replica-2: { <<: *replica, hostname: replica-2, ports: [ "127.0.0.1:8082:8080" ], volumes: [ "data-2:/data", *record ] }
  replica-3: { <<: *replica, hostname: replica-3, ports: [ "127.0.0.1:8083:8080" ], volumes: [ "data-3:/data", *record ] }
  # Docker creates the record's directory for root, so this container gives it to the replicas' user.
  record: { <<: *container, user: root, cap_add: [ CHOWN ], network_mode: none, entrypoint: [ chown, "1654:1654", /record ], volumes: [ *record ] }
  # For commands that download a database, which would need a replica's memory: docker compose run --rm cli COMMAND
  cli: { <<: *container, profiles: [ cli ], entrypoint: [ mosaik ], environment: *network }

volumes: { data-1: {}, data-2: {}, data-3: {} }
