using Mosaik.Bench.Contracts;
using Mosaik.Bench.Floors;
using Mosaik.Bench.Peers;
using Mosaik.Bench.Workloads.Application;
using Mosaik.Bench.Workloads.ColdStart;
using Mosaik.Bench.Workloads.Collections;
using Mosaik.Bench.Workloads.Disks;
using Mosaik.Bench.Workloads.Groups;
using Mosaik.Bench.Workloads.Jobs;
using Mosaik.Bench.Workloads.Micro;
using Mosaik.Bench.Workloads.Streams;
using Mosaik.Bench.Workloads.Tables;
using Mosaik.Bench.Workloads.Transport;
using Mosaik.Bench.Workloads.Web;

namespace Mosaik.Bench.Workloads;

/// <summary>Lists all benchmarks, with their target ratios to the compared systems (peers). The manual describes them by id.</summary>
internal static class Catalog
{
    private const double MegaByte = 1e6;
    private const long GibiByte = 1L << 30;
    private const string EncryptedDatapath = "datapath-x10";

    public static IReadOnlyList<Workload> All { get; } =
    [
        X1(), Q1(), Q2(), Q3(), Q4(), Q5(), .. ColdStartWorkloads.All, .. StreamWorkloads.All, .. GroupWorkloads.All, .. CollectionWorkloads.All,
        .. DiskWorkloads.All, .. TableWorkloads.All, .. WebWorkloads.All,
        .. JobWorkloads.All, ApplicationWorkload.Create(),
    ];

    /// <summary>The benchmarks of the <c>micro</c> command, by argument name.</summary>
    public static IReadOnlyDictionary<string, Workload> Micro { get; } =
        new SortedDictionary<string, Workload>(StringComparer.OrdinalIgnoreCase) { ["codec"] = X1(), ["catalog"] = M1() };

    private static Workload X1() => new(
        "X1", "codec: write and read", "time", ["order", "order-hand", "entry", "ints", "ints-small", "ints-mixed"], 1,
        [Placement.Free])
    {
        QuickVariants = ["order", "order-hand", "entry", "ints"],
        Ours = static _ => new PostcardCodec(),
        Peers = static _ => PeerList.Codecs,
        // "At most twice the peer's time" is stored as a ratio of at least 1/2.
        Targets = static (variant, peer) => (variant, peer) switch
        {
            // These variants have no target: MemoryPack copies a list's memory regardless of its values, whereas postcard encodes each
            // number. The target applies to "ints" (see CodecData).
            ("ints-small" or "ints-mixed", _) => null,
            ("order-hand", "memorypack") => new Target(1, null),
            (_, "memorypack") => new Target(1 / 2.0, 1 / 1.3),
            (_, "messagepack") => new Target(1, null),
            _ => null,
        },
    };

    // Compares a large peer catalog with smaller ones: the cost per entry must not depend on the catalog's size.
    private static Workload M1() => new(
        "M1", "a catalog of 10,000 peers compared with smaller ones", "time",
        ["lookup", "iterate", "keep-alive", "upsert", "sync-send", "sync-known", "sync-merge"], 1, [Placement.Free])
    {
        Ours = static _ => new CatalogSide("n=10000", 10_000),
        Peers = static _ => [static () => new CatalogSide("n=1000", 1_000), static () => new CatalogSide("n=100", 100)],
        // Constant cost gives a ratio of 1, reduced by cache misses and tree depth. Linear cost would give 0.01 to 0.1.
        Targets = static (variant, _) => variant switch
        {
            "keep-alive" => new Target(0.5, 0.8),
            "upsert" => new Target(0.2, null),
            _ => null,
        },
    };

    private static Workload Q1() => new(
        "Q1", "1 GiB over one stream", "rate", ["write=65536"], 2, [Placement.Pinned])
    {
        Ours = static _ => OneStream("mosaik"),
        Peers = static _ =>
        [
            static () => new DatapathSide(10),
            static () => new TwoNodeSide(
                "sslstream", "ssl-sink", "ssl-source", measureAtServer: true, "MB/s", MegaByte, Start(concurrency: 1), GibiByte,
            CreateRole),
            static () => new QuinnSide((int)(GibiByte >> 20)),
        ],
        Targets = static (_, peer) => peer switch { EncryptedDatapath => new Target(0.60, 0.80), "quinn" => new Target(1.3, 1.5), _ => null },
        Floor = EncryptedDatapath,
    };

    private static Workload Q2() => new(
        "Q2", "connection, mutual handshake, 64 B echo, close", "rate", ["concurrent=16"], 2, [Placement.Free, Placement.Pinned])
    {
        Ours = static _ => new TwoNodeSide(
            "mosaik", "quic-echo-server", "quic-echo-clients", measureAtServer: false, "1/s", 1, Start(concurrency: 16), 0,
            CreateRole),
        Peers = static _ =>
        [
            static () => new TwoNodeSide(
                "sslstream", "ssl-echo-server", "ssl-echo-clients", measureAtServer: false, "1/s", 1, Start(concurrency: 16), 0,
            CreateRole),
        ],
        Targets = static (_, _) => new Target(3, 4.5),
        Floor = "handshake-concurrent16",
    };

    private static Workload Q3() => new(
        "Q3", "bytes over one stream while 1,000,000 random and 100,000 valid Initial datagrams arrive", "rate",
        ["rate=25000", "rate=250000"], 2, [Placement.Free])
    {
        QuickVariants = ["rate=25000"],
        Ours = static _ => new FloodSide("mosaik", FloodTarget.Endpoint, CreateRole),
        Peers = static _ =>
        [
            static () => new FloodSide("undisturbed", FloodTarget.None, CreateRole),
            static () => new FloodSide("sent-elsewhere", FloodTarget.Elsewhere, CreateRole),
        ],
        // The higher rate has no target: on two cores, generating the flood alone costs over 10 %, as "sent-elsewhere" shows.
        Targets = static (variant, peer) => (variant, peer) is ("rate=25000", "undisturbed") ? new Target(0.9, null) : null,
    };

    private static Workload Q4() => new(
        "Q4", "requests and responses of 64 B on one connection, 64 in flight", "rate",
        [RequestVariants.OneStream, RequestVariants.StreamEach], 2, [Placement.Free, Placement.Pinned])
    {
        Ours = static variant => Requests("mosaik", "quic-request-server", "quic-request-client", variant),
        // SslStream has no multiplexing, so it always uses one stream.
        Peers = static _ =>
            [static () => Requests("sslstream", "ssl-request-server", "ssl-request-client", RequestVariants.OneStream)],
        Targets = static (_, _) => null,
    };

    private static Workload Q5() => new(
        "Q5", "bytes over 64 connections between two processes", "rate", ["connections=64"], 2, [Placement.Free])
    {
        Ours = static _ => ManyConnections("mosaik", "quic-sinks", "quic-sources"),
        Peers = static _ => [static () => ManyConnections("sslstream", "ssl-sinks", "ssl-sources")],
        Targets = static (_, _) => null,
        Floor = EncryptedDatapath,
    };

    /// <summary>Measures the throughput of one stream between two processes. This is Q1, and the reference for other benchmarks.</summary>
    public static IWorkloadSide OneStream(string name) => new TwoNodeSide(
        name, "quic-sink", "quic-source", measureAtServer: true, "MB/s", MegaByte, Start(concurrency: 1), GibiByte, CreateRole);

    public static INodeRole CreateRole(string name) => name switch
    {
        QueueMember.Role => new QueueMember(),
        "mosaik-replica" => new TableReplica(),
        "floor-replica" => new BareReplica(),
        "quic-sink" => new QuicSink(),
        "quic-source" => new QuicSource(),
        "quic-sink-among-strangers" => new FloodedSink(),
        "quic-strangers" => new FloodSender(),
        "quic-echo-server" => new QuicEchoServer(),
        "quic-echo-clients" => new QuicEchoClients(),
        "quic-request-server" => new QuicRequestServer(),
        "quic-request-client" => new QuicRequestClient(),
        "ssl-request-server" => new SslRequestServer(),
        "ssl-request-client" => new SslRequestClient(),
        "quic-sinks" => new QuicSinks(),
        "quic-sources" => new QuicSources(),
        "ssl-sinks" => new SslSinks(),
        "ssl-sources" => new SslSources(),
        _ => ColdStartWorkloads.CreateRole(name) ?? StreamWorkloads.CreateRole(name) ?? GroupWorkloads.CreateRole(name)
            ?? CollectionWorkloads.CreateRole(name) ?? PeerList.CreateRole(name) ?? DiskWorkloads.CreateRole(name) ?? TableWorkloads.CreateRole(name)
            ?? throw new ArgumentOutOfRangeException(nameof(name), name, "unknown role"),
    };

    private static TwoNodeSide Requests(string name, string serverRole, string clientRole, string variant) => new(
        name, serverRole, clientRole, measureAtServer: false, "1/s", 1, Start(concurrency: 64) with { Variant = variant }, 0, CreateRole);

    private static TwoNodeSide ManyConnections(string name, string sinkRole, string sourceRole) => new(
        name, sinkRole, sourceRole, measureAtServer: true, "MB/s", MegaByte, Start(concurrency: 64), 0, CreateRole)
    {
        ReportsCpuTime = true,
    };

    private static NodeStart Start(int concurrency) => new("", "", concurrency, 64 * 1024);
}
