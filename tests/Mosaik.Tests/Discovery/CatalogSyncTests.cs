using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Tests.Networking;
using Mosaik.Waiting;

namespace Mosaik.Tests.Discovery;

/// <summary>Catalog sync between whole nodes.</summary>
public sealed class CatalogSyncTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public void Manual_sync_trigger()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            await Scenarios.SyncByHandAsync(await world.StartAsync(), await world.StartAsync());
        });
    }

    [Fact]
    public void Different_networks_are_isolated()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network[] a = [await world.StartAsync(network: "a"), await world.StartAsync(network: "a")];
            Network[] b =
                [await world.StartAsync(network: "b"), await world.StartAsync(network: "b"), await world.StartAsync(network: "b")];
            await world.DiscoverAllAsync([.. a, .. b]);
            Scenarios.AssertIsolated(a);
            Scenarios.AssertIsolated(b);
        });
    }

    [Fact]
    public void An_unreachable_dialed_peer_causes_one_warning()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var gone = await world.StartAsync();
            var address = gone.Local.Address;
            await gone.DisposeAsync();
            using var log = new ListLogger();
            var node = await world.StartAsync(configure: options => options with { LoggerFactory = log });
            await node.Discovery.DialAsync([address]);
            await world.DelayAsync(120 * Second);
            var line = Assert.Single(log.Lines, static l => l.Level == LogLevel.Warning);
            Assert.Contains($"Cannot reach {address.Id:S}", line.Text, StringComparison.Ordinal);
            Assert.True(log.Lines.Count(static l => l.Id == 2007) > 1, "it is tried again, quietly");
        });
    }

    [Fact]
    public void A_sync_with_another_network_tells_both_sides_nothing()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network a = await world.StartAsync(network: "a"), b = await world.StartAsync(network: "b");
            var e =
                await Assert.ThrowsAsync<DiscoveryException>(async () => await a.SyncWithAsync(b.Local.Address));
            Assert.Equal(DiscoveryError.DifferentNetwork, e.Error);
            Assert.Equal((NetworkId)"a", e.LocalNetwork);
            Assert.Equal(default(NetworkId), e.RemoteNetwork); // the peer closed with 101 without revealing its network id
            Assert.False(e.IsTransient);
            Assert.Equal(0, a.Discovery.Catalog.Count - 1);
            Assert.Equal(0, b.Discovery.Catalog.Count - 1);
        });
    }

    [Fact]
    public void Both_sides_know_each_other_when_the_call_completes()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network a = await world.StartAsync(), b = await world.StartAsync(), c = await world.StartAsync();
            await a.SyncWithAsync(b.Local.Address);
            await c.SyncWithAsync(b.Local.Address);
            Assert.Equal(2, c.Discovery.Catalog.SignedPeersCount);
            Assert.Equal(2, b.Discovery.Catalog.SignedPeersCount);
            Assert.NotNull(c.Discovery.Catalog.Get(a.Local.Id)?.Address);
            // C observed A through B: a background sync lets A know C.
            await world.UntilAsync(() => a.Discovery.Catalog.SignedPeersCount == 2, Second, "the background sync");
        });
    }

    [Fact]
    public void Converge_with_bootstrap()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var n0 = await world.StartAsync();
            var options = DiscoveryWorld.Quiet with { BootstrapPeers = [n0.Local.Address] };
            var nodes = new List<Network>();
            // Without announcements a node learns of those that came before it, and they learn of it by its syncs with them.
            for (var i = 1; i <= 10; i++)
            {
                var node = await world.StartAsync(options);
                nodes.Add(node);
                await world.UntilAsync(() => node.Discovery.Catalog.PeersCount == i, Second, $"{i} peers on node {i}");
            }
            await world.UntilAsync(
                () => nodes.TrueForAll(n => n.Discovery.Catalog.PeersCount == 10), 10 * Second, "10 peers on each of 10 nodes");
        });
    }

    [Fact]
    public void An_unreachable_bootstrap_peer_is_tried_until_it_is_there()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var key = SecretKey.FromText("late");
            // The second transport of the world is bound to 10.1.0.2:10002.
            var address = new EndpointAddress(key.PeerId, TransportAddress.Parse("10.1.0.2:10002"));
            var early = await world.StartAsync(DiscoveryWorld.Quiet with { BootstrapPeers = [address] });
            await world.DelayAsync(20 * Second);
            var late = await world.StartAsync(key: key);
            Assert.Equal(address.Addresses, late.Local.Address.Addresses);
            await world.UntilAsync(() => early.Discovery.Catalog.PeersCount == 1, 75 * Second, "the retry");
            Assert.Equal(1, late.Discovery.Catalog.PeersCount);
        });
    }

    [Fact]
    public void Repeated_sync_verifies_nothing()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network a = await world.StartAsync(), b = await world.StartAsync();
            for (var i = 0; i < 200; i++)
                await a.Discovery.FeedAsync(TestEntries.Make(i, world.NowMs, world.NowMs, world.Id));
            await a.SyncWithAsync(b.Local.Address);
            Assert.Equal(201, b.Discovery.Catalog.SignedPeersCount);
            var verified = b.Discovery.Driver.EntryVerifier.Verifier.RequestCount;
            Assert.Equal(201, verified);
            var verifiedByA = a.Discovery.Driver.EntryVerifier.Verifier.RequestCount;
            await a.SyncWithAsync(b.Local.Address);
            await b.SyncWithAsync(a.Local.Address);
            Assert.Equal(verified, b.Discovery.Driver.EntryVerifier.Verifier.RequestCount);
            Assert.Equal(verifiedByA, a.Discovery.Driver.EntryVerifier.Verifier.RequestCount);
        });
    }

    [Fact]
    public void Canceling_a_sync_as_it_completes_does_not_affect_the_node()
    {
        using var world = new DiscoveryWorld();
        using var cancellation = new CancellationTokenSource();
        world.Run(async () =>
        {
            // Cancel right after the merge, so that the sync completes before the loop sees the cancellation.
            var hook = new SyncedHook(() => world.Scheduler.Start(() =>
            {
                cancellation.Cancel();
                return Task.CompletedTask;
            }));
            var a = await world.StartAsync(configure: options => options with { LoggerFactory = hook });
            var b = await world.StartAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(
                async () => await a.SyncWithAsync(b.Local.Address, cancellation.Token));
            await world.DelayAsync(Second);
            await a.SyncWithAsync(b.Local.Address);
            Assert.False(a.Completion.IsCompleted);
        });
    }

    [Fact]
    public void Ten_concurrent_calls_use_at_most_two_connections()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network a = await world.StartAsync(), b = await world.StartAsync();
            Task[] syncs = [.. Enumerable.Range(0, 10).Select(_ => a.SyncWithAsync(b.Local.Address).AsTask())];
            var most = 0;
            while (!Task.WhenAll(syncs).IsCompleted)
            {
                most = Math.Max(most, world.OpenConnections);
                await world.DelayAsync(TimeSpan.FromMilliseconds(1));
            }
            await Task.WhenAll(syncs);
            Assert.InRange(most, 1, 2);
            Assert.Equal(1, b.Discovery.Catalog.PeersCount);
        });
    }

    [Fact]
    public void An_explicit_sync_is_not_followed_by_another_one_in_either_direction()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network a = await world.StartAsync(gossip: _ => null), b = await world.StartAsync(gossip: _ => null);
            var sync = a.SyncWithAsync(b.Local.Address).AsTask();
            var open = new List<int>();
            for (var i = 0; i < 3000; i++)
            {
                await world.DelayAsync(TimeSpan.FromMilliseconds(1));
                open.Add(world.OpenConnections);
            }
            await sync;
            Assert.Equal(1, open.Max());
            Assert.Equal(1, open.Prepend(0).Zip(open).Count(p => p is (0, 1))); // connected once
            Assert.Equal(1, b.Discovery.Catalog.PeersCount);
        });
    }

    [Fact]
    public void The_node_syncs_back_with_a_peer_that_aborted_its_sync()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            var peer = new RawPeer(world, SecretKey.FromText("stranger"));
            var entry =
                PeerEntry.Create(world.Id, peer.Address, PeerVersion.CreateInitial(world.NowMs)).Sign(peer.Key);
            peer.Transport.SetAcceptedAlpn([WireProtocol.Sync.Alpn]);
            var connection = await peer.ConnectAsync(node, WireProtocol.Sync.Alpn);
            var stream = await connection.OpenStreamAsync(Mosaik.Networking.Transport.TransportStreamDirection.Bidirectional);
            await stream.WriteAsync(RawPeer.Frame([1, .. entry.Bytes.Span]));
            await world.UntilAsync(() => node.Discovery.Catalog.PeersCount == 1, Second, "the merge");
            connection.Abort(CloseCode.Cancelled, "");
            var inbound = await peer.Transport.AcceptAsync();
            Assert.Equal(node.Local.Id, inbound.RemoteId);
            inbound.Abort(CloseCode.Cancelled, "");
        });
    }

    [Fact]
    public void A_sync_with_oneself_is_an_error_of_the_caller()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var a = await world.StartAsync();
            await Assert.ThrowsAsync<ArgumentException>(async () => await a.SyncWithAsync(a.Local.Address));
        });
    }

    [Fact]
    public void A_peer_that_is_not_there_makes_the_sync_fail()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var a = await world.StartAsync();
            var nobody = SecretKey.FromText("nobody").PeerId;
            var e = await Assert.ThrowsAsync<DiscoveryException>(async () => await a.SyncWithAsync(nobody));
            Assert.Equal(DiscoveryError.Link, e.Error);
            Assert.IsType<LinkException>(e.InnerException);
        });
    }

    [Fact]
    public void A_sync_with_the_right_address_does_not_share_the_failure_of_one_without_it()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network a = await world.StartAsync(), b = await world.StartAsync();
            await a.Discovery.DialAsync([new EndpointAddress(b.Local.Id, TransportAddress.Parse("10.9.9.9:9"))]);
            await world.DelayAsync(Second);
            await a.SyncWithAsync(b.Local.Address);
            Assert.Equal(1, a.Discovery.Catalog.PeersCount);
        });
    }

    [Fact]
    public void A_sync_failure_is_shared_by_simultaneous_callers_but_not_by_later_ones()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            Network a = await world.StartAsync(), b = await world.StartAsync();
            var wrong = new EndpointAddress(b.Local.Id, TransportAddress.Parse("10.9.9.9:9"));
            Task[] early = [a.SyncWithAsync(wrong).AsTask(), a.SyncWithAsync(wrong).AsTask()];
            await world.DelayAsync(9.9 * Second);
            await a.SyncWithAsync(b.Local.Address);
            Assert.All(early, static sync => Assert.True(sync.IsFaulted));
            Assert.Equal(1, a.Discovery.Catalog.PeersCount);
        });
    }

    [Fact]
    public void Canceling_the_only_caller_aborts_the_sync()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var a = await world.StartAsync();
            using var silent = new SilentPeer(world);
            using var cancellation = new CancellationTokenSource();
            var cancelled = a.SyncWithAsync(silent.Address, cancellation.Token).AsTask();
            await world.UntilAsync(() => silent.Accepted == 1, Second, "the connection");
            cancellation.Cancel();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
            await world.UntilAsync(() => world.OpenConnections == 0, Second, "the end of the connection");
        });
    }

    [Fact]
    public void Disposal_fails_pending_syncs()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var a = await world.StartAsync();
            using var silent = new SilentPeer(world);
            Task[] syncs = [.. Enumerable.Range(0, 5).Select(_ => a.SyncWithAsync(silent.Address).AsTask())];
            await world.UntilAsync(() => silent.Accepted == 1, Second, "the connection");
            await a.DisposeAsync();
            foreach (var sync in syncs)
                await Assert.ThrowsAsync<NetworkClosedException>(() => sync);
            await Assert.ThrowsAsync<NetworkClosedException>(async () => await a.SyncWithAsync(silent.Address));
        });
    }

    [Fact]
    public void A_silent_responder_times_out_after_ten_seconds()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var a = await world.StartAsync();
            using var silent = new SilentPeer(world);
            var start = world.Scheduler.Now;
            await Assert.ThrowsAsync<MosaikTimeoutException>(async () => await a.SyncWithAsync(silent.Address));
            Assert.InRange((world.Scheduler.Now - start).TotalSeconds, 10, 10.2);
        });
    }

    /// <summary>Invokes a callback after the first snapshot merge.</summary>
    private sealed class SyncedHook(Action synced) : ILoggerFactory, ILogger
    {
        private Action? _synced = synced;

        public void AddProvider(ILoggerProvider provider)
        {
        }

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (eventId.Name == nameof(DiscoveryLog.Synced))
                Interlocked.Exchange(ref _synced, null)?.Invoke();
        }

        public void Dispose()
        {
        }
    }
}
