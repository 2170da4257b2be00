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
using Mosaik.Bench.Workloads.Restarts;
using Mosaik.Bench.Workloads.Rust;
using Mosaik.Bench.Workloads.Sharing;
using Mosaik.Bench.Workloads.Streams;
using Mosaik.Bench.Workloads.Tables;
using Mosaik.Bench.Workloads.Tpcc;
using Mosaik.Bench.Workloads.Transport;
using Mosaik.Bench.Workloads.Web;

namespace Mosaik.Bench.Workloads;

/// <summary>Lists all benchmarks, with their target ratios to the compared systems (peers). bench/README.md describes them by id.</summary>
internal static class Catalog
{
    private const double MegaByte = 1e6;
    private const long GibiByte = 1L << 30;
    private const string EncryptedDatapath = "datapath-x10";

    public static IReadOnlyList<Workload> All { get; } =
    [
        X1(), Q1(), Q2(), .. ColdStartWorkloads.All, .. SharingWorkloads.Rates, .. StreamWorkloads.All, SharingWorkloads.Pauses, .. GroupWorkloads.All,
        .. CollectionWorkloads.All, .. DiskWorkloads.All, .. TableWorkloads.All, .. WebWorkloads.All,
        .. JobWorkloads.All, .. CreateApplicationWorkloads(), MachineWorkload.Create(), RustWorkload.Create(),
    ];

    /// <summary>Creates the benchmarks P1 to P6. All their nodes are separate processes, which can therefore run another release.</summary>
    public static IReadOnlyList<Workload> CreateApplicationWorkloads() =>
        [ApplicationWorkload.Create(), .. RealWorldWorkloads.Create(), TpccWorkload.Create(), TpccWorkload.CreateWithFourWarehouses(), RestartWorkload.Create()];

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

    /// <summary>Measures the throughput of one stream between two processes. This is Q1, and the reference for other benchmarks.</summary>
    public static IWorkloadSide OneStream(string name) => new TwoNodeSide(
        name, "quic-sink", "quic-source", measureAtServer: true, "MB/s", MegaByte, Start(concurrency: 1), GibiByte, CreateRole);

    public static INodeRole CreateRole(string name) => name switch
    {
        QueueMember.Role => new QueueMember(),
        PublisherMember.Role => new PublisherMember(),
        "mosaik-replica" => new DatabaseReplica(),
        "mosaik-writers" => new MachineWriters(),
        OrdersReplica.Role => new OrdersReplica(),
        "mosaik-tpcc" => new CompanyReplica(),
        "quic-sink" => new QuicSink(),
        "quic-source" => new QuicSource(),
        "quic-echo-server" => new QuicEchoServer(),
        "quic-echo-clients" => new QuicEchoClients(),
        _ => ColdStartWorkloads.CreateRole(name) ?? StreamWorkloads.CreateRole(name) ?? SharingWorkloads.CreateRole(name) ?? GroupWorkloads.CreateRole(name)
            ?? CollectionWorkloads.CreateRole(name) ?? PeerList.CreateRole(name) ?? DiskWorkloads.CreateRole(name) ?? TableWorkloads.CreateRole(name)
            ?? throw new ArgumentOutOfRangeException(nameof(name), name, "unknown role"),
    };

    private static NodeStart Start(int concurrency) => new("", "", concurrency, 64 * 1024);
}
