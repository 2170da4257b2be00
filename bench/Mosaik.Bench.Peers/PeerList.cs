using System.Net.Security;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Peers.Consensus;
using Mosaik.Bench.Peers.Jobs;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Peers;

/// <summary>Lists the compared systems (peers) and their versions, and creates their node roles.</summary>
public static class PeerList
{
    public static IReadOnlyDictionary<string, string> Versions { get; } = new Dictionary<string, string>(StringComparer.Ordinal)
    {
        ["memorypack"] = VersionOf(typeof(MemoryPack.MemoryPackSerializer)),
        ["messagepack"] = VersionOf(typeof(MessagePack.MessagePackSerializer)),
        ["system.text.json"] = VersionOf(typeof(System.Text.Json.JsonSerializer)),
        ["sslstream"] = VersionOf(typeof(SslStream)),
        ["nats"] = VersionOf(typeof(NATS.Client.Core.NatsConnection)),
        ["redis"] = VersionOf(typeof(StackExchange.Redis.ConnectionMultiplexer)),
        ["netmq"] = VersionOf(typeof(NetMQ.NetMQSocket)),
        ["hangfire"] = VersionOf(typeof(Hangfire.JobStorage)),
        ["dotnext"] = VersionOf(typeof(DotNext.Net.Cluster.Consensus.Raft.RaftCluster)),
        ["sqlite"] = "client " + VersionOf(typeof(Microsoft.Data.Sqlite.SqliteConnection)),
        ["etcd"] = "client " + VersionOf(typeof(dotnet_etcd.EtcdClient)),
    };

    public static IReadOnlyList<Func<IWorkloadSide>> Codecs { get; } =
        [static () => new MemoryPackCodec(), static () => new MessagePackCodec(), static () => new SystemTextJsonCodec()];

    public static INodeRole? CreateRole(string name) => name switch
    {
        "ssl-sink" => new SslSink(),
        "ssl-source" => new SslSource(),
        "ssl-echo-server" => new SslEchoServer(),
        "ssl-echo-clients" => new SslEchoClients(),
        "rabbitmq-client" => new RabbitClient(),
        "jetstream-client" => new JetStreamClient(),
        "hangfire-client" => new HangfireClient(),
        "nats-consumers" => new NatsConsumers(),
        "nats-producers" => new NatsProducers(),
        "netmq-consumers" => new NetMqConsumers(),
        "netmq-producers" => new NetMqProducers(),
        "dotnext-member" => new DotNextMember(),
        "postgres-replica" => new PostgresReplica(),
        "postgres-tpcc" => new PostgresTpccReplica(),
        "etcd-client" => new EtcdClientRole(),
        "sqlite-writers" => new SqliteWriters(),
        _ => null,
    };

    /// <summary>Creates the producer or a receiver of the system "nats", "nats-queue" or "nats-jetstream".</summary>
    public static INodeRole CreateNatsRole<T>(string system, bool isProducer, Func<int, long, T> create) => isProducer
        ? new NatsPoolProducer<T>(usesJetStream: system == "nats-jetstream", create)
        : new NatsPoolMember<T>(usesJetStream: system == "nats-jetstream", queueGroup: system == "nats-queue" ? NatsPeer.Group : null);

    private static string VersionOf(Type type) => type.Assembly.GetName().Version?.ToString(3) ?? "unknown";
}
