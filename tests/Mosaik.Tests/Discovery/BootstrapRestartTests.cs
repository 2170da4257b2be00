using System.Net;
using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Discovery;

/// <summary>
/// The only bootstrap node crashes and restarts with the same key, an empty catalog and no peers to dial. Uses real QUIC over in-memory
/// datagrams, in virtual time.
/// </summary>
public sealed class BootstrapRestartTests
{
    private const int Others = 8;
    private const int Port = 4433;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private static DiscoveryOptions Defaults { get; } = new() { RttProbe = RttProbe.Never };

    [Theory, Slow]
    [InlineData(1, 0.1)]
    [InlineData(2, 1)]
    [InlineData(3, 5)]
    [InlineData(4, 20)]
    [InlineData(5, 120)]
    public void Catalogs_converge_soon_after_the_restart(ulong seed, double downSeconds)
    {
        using var world = new DiscoveryWorld(seed);
        using var datagrams = new InMemoryDatagramNetwork(world.Scheduler.TimeProvider, new SimulationRandom(seed).Stream("datagrams"));
        world.Run(async () =>
        {
            var host = datagrams.AddHost();
            var first = await StartAsync(host, Defaults);
            var key = first.Local.SecretKey;
            var options = Defaults with { BootstrapPeers = [first.Local.Address] };
            var others = new List<Network>();
            for (var i = 0; i < Others; i++)
                others.Add(await StartAsync(datagrams.AddHost(), options));
            await world.UntilAsync(() => HasConverged(first), 10 * Second, "complete catalogs");
            // Wait until the startup traffic has finished.
            await world.DelayAsync((60 + (seed * 1.3)) * Second);

            host.Crash();
            first.Abort();
            await world.DelayAsync(downSeconds * Second);
            var again = await StartAsync(host, Defaults, key);
            var from = world.Scheduler.Now;
            // Connected peers send a packet within 5 s. Peers whose dials failed back off for about the length of the downtime, at most 60
            // s.
            var limit = Math.Min(Math.Max(6, downSeconds), 75) * Second;
            await world.UntilAsync(() => HasConverged(again), limit, "all know all, and the new run");
            TestContext.Current.TestOutputHelper?.WriteLine($"down for {downSeconds} s: whole after {world.Scheduler.Now - from}");

            bool HasConverged(Network bootstrap) =>
                bootstrap.Discovery.Catalog.SignedPeersCount == Others
                && others.TrueForAll(n => n.Discovery.Catalog.SignedPeersCount == Others
                    && n.Discovery.Catalog.GetSigned(bootstrap.Local.Id)?.Version.Start == bootstrap.Discovery.Me.Version.Start);
        });

        Task<Network> StartAsync(InMemoryHost host, DiscoveryOptions options, SecretKey? key = null) => world.StartAsync(
            options,
            key: key,
            configure: o => o with
            {
                TransportFactory = null,
                SocketFactory = host.OpenSocket,
                BindAddresses = [new IPEndPoint(host.Address, Port)],
            });
    }
}
