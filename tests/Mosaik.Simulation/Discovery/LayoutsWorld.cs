using System.Net;
using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Discovery;

/// <summary>
/// One run: nodes that read both layouts of peer entries, or only one, arrive, leave, crash and return as another version, in any order.
/// After each burst of changes the layout must settle, and a newcomer must then join at its first contact.
/// </summary>
internal sealed class LayoutsWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int Seed = 0, Newcomer = 5;

    private readonly Network?[] _nodes = new Network?[Newcomer + 1];

    private RandomSource Script => field ??= RandomOf("script");

    private SecretKey[] Keys => field ??= [.. _nodes.Select((_, i) => SecretKey.Random(RandomOf($"key/{i}")))];

    private IEnumerable<Network> Running => _nodes.OfType<Network>();

    private EntryLayout Expected => IsRunning(EntryLayout.V04) && !IsRunning(EntryLayout.V03) ? EntryLayout.V04 : EntryLayout.V03;

    protected override DiscoveryOptions ConfigureDiscovery(DiscoveryOptions defaults, DiscoveryOptions requested) => requested;

    protected override string Describe() => $"{FindDifference()}; {string.Join(", ", Running.Select(node => $"{NameOf(node)} {VersionOf(node)}"))}";

    protected override async Task RunAsync()
    {
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Script.Pick(2, 50)), 0);
        for (var round = 0; round < 3; round++)
        {
            for (var changes = 2 + Script.NextBelow(7); changes > 0; changes--)
            {
                await ChangeAsync(Script.NextBelow(Newcomer));
                await DelayAsync(Script.Milliseconds(0, Script.Pick(1, 300, 20_000)));
            }
            Transports.Links.Heal();
            if (_nodes[Seed] is null)
                await StartAsync(Seed, EntryLayout.Automatic, []);

            // A crashed node counts until its entry has expired, and a failed sync is retried within 72 s.
            await DelayAsync(TimeSpan.FromSeconds(90));
            await UntilAsync(() => FindDifference() is null, 240, "the layout settles", "the nodes agree", TimeSpan.FromSeconds(1));
            for (var second = 0; second < 30; second++, await DelayAsync(TimeSpan.FromSeconds(1)))
                await UntilAsync(() => FindDifference() is null, 0, "the layout stays settled", "the nodes still agree");
            await MeetNewcomerAsync();
        }

        for (var i = 0; i < _nodes.Length; i++)
            await StopAsync(i, crashes: false);
        await CheckNothingIsLeftAsync();
    }

    private static EntryLayout VersionOf(Network node) => node.Discovery.Driver.Options.EntryLayout;

    private static IPEndPoint EndPointOf(int node) => new(new IPAddress([10, 0, 0, (byte)(node + 1)]), 4433);

    private string NameOf(Network node) => NameOf(Array.IndexOf(_nodes, node));

    private bool IsRunning(EntryLayout version) => Running.Any(node => VersionOf(node) == version);

    private bool IsAdmitted(Network node) => VersionOf(node) == EntryLayout.Automatic || VersionOf(node) == Expected;

    private async Task ChangeAsync(int node)
    {
        if (Script.NextBelow(8) == 0)
        {
            Faults.Count(FaultKind.Partition);
            Transports.Links.Partition([EndPointOf(node).Address], Enumerable.Range(0, Newcomer).Except([node]).Select(static i => EndPointOf(i).Address));
            return;
        }
        await StopAsync(node, crashes: Script.NextBelow(2) == 0);
        if (Script.NextBelow(4) == 0)
            return;
        var version = Script.Pick(EntryLayout.Automatic, EntryLayout.Automatic, EntryLayout.V03, EntryLayout.V04, EntryLayout.V04);
        await StartAsync(node, node == Seed ? EntryLayout.Automatic : version, [Seed, Script.NextBelow(Newcomer)]);
    }

    /// <summary>One sync in either direction must suffice, and the news must spread without waiting for a keep-alive.</summary>
    private async Task MeetNewcomerAsync()
    {
        var version = IsRunning(EntryLayout.V03) ? EntryLayout.V03 : Script.Pick(EntryLayout.V03, EntryLayout.V04);
        var contact = Script.Pick(Running.Where(static node => VersionOf(node) == EntryLayout.Automatic).ToArray());
        var newcomer = await StartAsync(Newcomer, version, []);
        var (initiator, responder) = Script.NextBelow(2) == 0 ? (newcomer, contact) : (contact, newcomer);
        await initiator.SyncWithAsync(responder.Local.Address);
        if (!Knows(initiator, responder) || !Knows(responder, initiator))
            Fail("the first contact succeeds", Describe());
        await UntilAsync(() => FindDifference() is null, 8, "a newcomer is admitted promptly", "the nodes agree");
        await StopAsync(Newcomer, crashes: false);
    }

    private static bool Knows(Network node, Network peer) => node.Discovery.Catalog.GetSigned(peer.Local.Id) is { } known
        && known.Version.Start == peer.Discovery.Me.Version.Start && known.Entry.ContentEquals(peer.Discovery.Me.Entry);

    private string? FindDifference()
    {
        var admitted = Running.Where(IsAdmitted).ToList();
        foreach (var node in admitted)
        {
            if (node.Discovery.Driver.Layout != Expected)
                return $"{NameOf(node)} does not publish {Expected}";
            if (admitted.Find(peer => peer != node && !Knows(node, peer)) is { } unknown)
                return $"{NameOf(node)} does not know {NameOf(unknown)}";
            if (VersionOf(node) == EntryLayout.Automatic && node.Discovery.Catalog.PeersCount != admitted.Count - 1)
                return $"{NameOf(node)} lists a stopped or excluded node";
        }
        var reported = _nodes[Seed]?.Local.Faults.Current.Where(static fault => fault.IsVersionFault).Select(static fault => fault.Peer).ToList() ?? [];
        return Running.FirstOrDefault(node => IsAdmitted(node) == reported.Contains(node.Local.Id)) is { } misreported
            ? $"the seed's faults are wrong about {NameOf(misreported)}"
            : null;
    }

    private async Task<Network> StartAsync(int node, EntryLayout version, int[] seeds)
    {
        Record(node, "start", (long)version);
        Faults.Count(FaultKind.Join);
        var discovery = new DiscoveryOptions
        {
            EntryLayout = version,
            Gossip = new() { EmulatesRust = version != EntryLayout.Automatic },
            AnnounceInterval = TimeSpan.FromSeconds(30),
            PurgeAfter = TimeSpan.FromSeconds(75),
            BootstrapPeers = [.. seeds.Except([node]).Select(i => new EndpointAddress(Keys[i].PeerId, new TransportAddress.Ip(EndPointOf(i))))],
        };
        return _nodes[node] = await StartNodeAsync(NameOf(node), new() { SecretKey = Keys[node], BindAddresses = [EndPointOf(node)], Discovery = discovery }, []);
    }

    private async Task StopAsync(int node, bool crashes)
    {
        if (_nodes[node] is not { } process)
            return;
        Record(node, crashes ? "crash" : "leave");
        Faults.Count(crashes ? FaultKind.Crash : FaultKind.Leave);
        _nodes[node] = null;
        if (crashes)
        {
            Transports.Crash(EndPointOf(node).Address);
            process.Abort();
        }
        await process.DisposeAsync();
        await DelayAsync(TimeSpan.FromMilliseconds(2)); // two runs of a node differ by their start times
    }

    public sealed class Kind : IWorld
    {
        public string Name => "discovery/layouts";

        public int Plan => 1;

        public string Summary => "up to 6 complete nodes that read one layout of peer entries or both; arrivals, crashes, upgrades and rollbacks";

        public int SeedsAmongAll(int seeds) => (seeds + 9) / 10;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new LayoutsWorld(seed, options);
            return world.Run(seed);
        }
    }
}
