using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery.Driver;
using Mosaik.Mainline;
using Mosaik.Mainline.Driver;
using Mosaik.Mainline.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Relay;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Discovery;

/// <summary>Nodes that share only a name, on loopback and in real time. Each rendezvous directory stands for one user.</summary>
public sealed class ReachTests : IDisposable
{
    private const string Name = "house", OldKey = "the old key of this test", NewKey = "the new key of this test";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("mosaik-reach-");

    private string Location => Path.Combine(_home.FullName, "ann");

    private NetworkOptions Machine => new() { Reach = Reach.ThisMachine, RendezvousLocation = Location };

    // No interface has this name, so multicast DNS sends nothing.
    private NetworkOptions Offline => Machine with
    {
        Reach = Reach.LocalNetwork,
        Allow = Allowances.OpenNetwork,
        MdnsInterfaces = ["missing0"],
        BindAddresses = [new(IPAddress.Loopback, 0)],
        LoggerFactory = new ListLogger(),
    };

    private string[] Listings => Directory.GetFiles(Location, "*.node");

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public async Task Two_nodes_of_one_user_exchange_a_message_on_loopback_and_leave_no_listing()
    {
        await using (var first = await Network.StartAsync(Name, Machine))
        await using (var second = await Network.StartAsync(Name, Machine))
        {
            await ExchangeAsync(first, second);
            Assert.Equal(IPAddress.Loopback, Assert.Single(first.Local.Endpoint.LocalEndPoints).Address);
        }

        Assert.Empty(Listings);
    }

    [Fact]
    public async Task Nodes_that_start_at_the_same_instant_agree_on_the_user_key_and_meet()
    {
        const int Count = 6;
        using var barrier = new Barrier(Count);
        var nodes = await Task.WhenAll(Enumerable.Range(0, Count).Select(_ => Task.Factory.StartNew(
            () =>
            {
                barrier.SignalAndWait();
                return Network.StartAsync(Name, Machine).AsTask();
            },
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap()));
        await BusyMachine.UntilAsync(() => nodes.All(static node => node.Discovery.Catalog.PeersCount == Count - 1));
        Assert.Single(Directory.GetDirectories(Location));
        await Task.WhenAll(nodes.Select(static node => node.DisposeAsync().AsTask()));
    }

    [Fact]
    public void A_node_waits_for_another_that_has_mistaken_its_listing_for_a_stale_one()
    {
        var directory = new RendezvousDirectory(Location);
        var path = Path.Combine(Location, "new.node");
        Exception? failure = null;
        var publisher = new Thread(() => failure = Record.Exception(() => directory.Publish(path).Dispose()));
        using (directory.Publish(path))
        {
            publisher.Start();
            Assert.True(SpinWait.SpinUntil(() => (publisher.ThreadState & (ThreadState.WaitSleepJoin | ThreadState.Stopped)) != 0, BusyMachine.Timeout));
        }

        publisher.Join();
        Assert.Null(failure);
    }

    [Fact]
    public async Task Another_name_key_or_user_has_another_topic_and_another_user_is_rejected_at_the_port()
    {
        var otherLocation = Path.Combine(_home.FullName, "bob");
        await using var node = await Network.StartAsync(Name, Machine);
        await using var otherName = await Network.StartAsync("garage", Machine);
        await using var otherKey = await Network.StartAsync(Name, Machine with { Key = NewKey });
        await using var otherUser = await Network.StartAsync(Name, Machine with { RendezvousLocation = otherLocation, LoggerFactory = new ListLogger() });

        var files = Listings.Concat(Directory.GetFiles(otherLocation, "*.node")).ToList();
        Assert.Equal(4, files.Select(static file => Path.GetFileName(file).Split('-')[0]).Distinct().Count());
        Assert.All(files, static file => Assert.Equal(0, new FileInfo(file).Length));
        await Assert.ThrowsAnyAsync<MosaikException>(() => otherUser.SyncWithAsync(node.Local.Address).AsTask());
        Assert.All([node, otherName, otherKey, otherUser], static n => Assert.Equal(0, n.Discovery.Catalog.PeersCount));
    }

    [Fact]
    public async Task Nodes_meet_during_a_key_rotation()
    {
        await using var before = await Network.StartAsync(Name, Machine with { Key = OldKey });
        await using var after = await Network.StartAsync(Name, Machine with { Key = NewKey, PreviousKey = OldKey });
        await ExchangeAsync(before, after);
    }

    [Fact]
    public async Task The_listings_of_killed_nodes_are_deleted_and_delay_nothing()
    {
        var directory = new RendezvousDirectory(Location);
        foreach (var network in (string[])[Name, "garage"])
        {
            // The lock of a killed process is released, and its file stays.
            var id = SecretKey.Random(RandomSource.Cryptographic).PeerId;
            directory.Publish(directory.GetPath(directory.GetTopic(network, directory.UserKey), id, port: 9)).Dispose();
        }

        Assert.Equal(2, Listings.Length);
        await using var node = await Network.StartAsync(Name, Machine);
        Assert.Contains(Convert.ToHexStringLower(node.Local.Id.AsSpan()), Assert.Single(Listings), StringComparison.Ordinal);
        Assert.Equal(TimeSpan.Zero, node.Discovery.Driver.InitialSync.GetRemainingTime());
    }

    [Fact, Slow]
    public async Task A_deleted_listing_is_restored_and_a_deleted_user_key_is_reported()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows cannot delete an open file.");
        var log = new ListLogger();
        await using var node = await Network.StartAsync(Name, Machine with { LoggerFactory = log });
        var listing = Assert.Single(Listings);
        File.Delete(listing);
        await BusyMachine.UntilAsync(() => File.Exists(listing));

        Directory.Move(Location, Location + "-deleted");
        await BusyMachine.UntilAsync(() =>
        {
            lock (log.Lines)
                return log.Lines.Exists(static line => line is { Id: 2900, Level: LogLevel.Warning } && line.Text.Contains("restarted", StringComparison.Ordinal));
        });
    }

    [Fact]
    public async Task An_unusable_directory_fails_the_start()
    {
        _ = new RendezvousDirectory(Location);
        var keyFile = Path.Combine(Location, "user", "key");
        if (!OperatingSystem.IsWindows())
        {
            var mode = File.GetUnixFileMode(Location);
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(keyFile));
            File.SetUnixFileMode(Location, mode | UnixFileMode.OtherRead);
            await AssertRefusedAsync(Machine, "mode 700");
            File.SetUnixFileMode(Location, mode);
        }

        await File.WriteAllTextAsync(keyFile, "");
        await AssertRefusedAsync(Machine, "is damaged");
        await AssertRefusedAsync(Machine with { RendezvousLocation = ".local" }, "no home directory");
    }

    [Fact]
    public async Task This_machine_refuses_the_options_that_lead_to_other_hosts()
    {
        await AssertRefusedAsync(Machine with { Mdns = true }, "Mdns");
        await AssertRefusedAsync(Machine with { DhtNodes = ["127.0.0.1:9"] }, "DhtNodes");
        await AssertRefusedAsync(Machine with { Relay = RelayMode.Custom("http://127.0.0.1:9") }, "Relay");
        await AssertRefusedAsync(Machine with { Peers = ["dns:127.0.0.1:9"] }, "Peers");
        await AssertRefusedAsync(Machine with { BindAddresses = [new(IPAddress.Any, 0)] }, "127.0.0.1");
        await AssertRefusedAsync((Reach)9, "defined");
    }

    [Fact]
    public void A_preset_changes_only_defaults()
    {
        NetworkOptions local = Reach.LocalNetwork, internet = Reach.Internet;
        Assert.True(local is { Mdns: true, DhtNodes: [], Relay.Urls: [] });
        Assert.Equal((false, RelayMode.Default), (internet.Mdns, internet.Relay));
        Assert.Equal(RelayMode.Disabled, new NetworkOptions { Relay = RelayMode.Disabled, Reach = Reach.Internet }.Relay);
        Assert.Null((internet with { RelayToken = "for a private relay" }).RelayToken);
        Assert.True(internet with { Reach = Reach.Configured } is { CanFindPeers: false, Relay.Urls: [], BindAddresses: [] });
    }

    [Fact, Slow]
    public async Task Nodes_with_the_local_network_preset_meet_without_a_network_but_only_within_their_scope()
    {
        await using var first = await Network.StartAsync(Name, Offline);
        await using var second = await Network.StartAsync(Name, Offline);
        await ExchangeAsync(first, second);

        await using var otherInterface = await Network.StartAsync(Name, Offline with { MdnsInterfaces = ["missing1"] });
        await using var withKey = await Network.StartAsync(Name, Offline with { Key = NewKey });
        await using var machineWithKey = await Network.StartAsync(Name, Machine with { Key = NewKey });
        Assert.Equal(4, Listings.Select(static file => Path.GetFileName(file).Split('-')[0]).Distinct().Count());
    }

    [Fact]
    public async Task A_wider_preset_starts_without_the_directory_and_uses_no_user_key()
    {
        var log = new ListLogger();
        await using var homeless = await Network.StartAsync(Name, Offline with { RendezvousLocation = ".local", LoggerFactory = log });
        lock (log.Lines)
            Assert.Contains(log.Lines, static line => line is { Id: 2910, Level: LogLevel.Information });
        await using var node = await Network.StartAsync(Name, Offline);
        await node.SyncWithAsync(homeless.Local.Address);
        Assert.Equal(1, node.Discovery.Catalog.PeersCount);
    }

    [Fact]
    public void The_directory_is_a_fallback_only_for_the_local_network_preset_on_loopback()
    {
        NetworkOptions local = Reach.LocalNetwork, internet = Reach.Internet;
        IPEndPoint external = new(IPAddress.Parse("192.0.2.1"), 0), anyIpv6 = new(IPAddress.IPv6Any, 0);
        Assert.True(internet is { Mdns: false, RendezvousScope: null });
        Assert.NotNull(local.RendezvousScope);
        Assert.NotNull((local with { BindAddresses = [anyIpv6] }).RendezvousScope);
        Assert.Null((local with { BindAddresses = [external] }).RendezvousScope);
        Assert.Null((local with { BindAddresses = [external, anyIpv6] }).RendezvousScope);
    }

    [Fact, Slow]
    public async Task Nodes_with_the_internet_preset_meet_through_a_private_dht_and_relay()
    {
        var loopback = new IPEndPoint(IPAddress.Loopback, 0);
        await using var relay = await RelayServer.StartAsync(new RelayServerOptions { Listen = [loopback], AddressPort = null, QuicAddressPort = null });
        await using var dht = new DhtNode(new DhtOptions { BindEndPoint = loopback, Settings = new DhtSettings { IsServer = true } });
        var options = new NetworkOptions
        {
            Reach = Reach.Internet,
            Key = NewKey,
            DhtNodes = [$"{dht.LocalEndPoint}"],
            Relay = RelayMode.Custom($"http://{relay.EndPoints[0]}/"),
            RelayOnly = true,
            OnlineTimeout = BusyMachine.Timeout,
        };
        await using var first = await Network.StartAsync(Name, options);
        await using var second = await Network.StartAsync(Name, options);
        await ExchangeAsync(first, second);
    }

    private static async Task ExchangeAsync(Network sender, Network receiver)
    {
        using var timeout = new CancellationTokenSource(BusyMachine.Timeout);
        await using var producer = sender.Streams.Produce<string>();
        await using var consumer = receiver.Streams.Consume<string>();
        await producer.WriteAsync("hello", timeout.Token);
        Assert.Equal("hello", await consumer.ReadAsync(timeout.Token));
    }

    private static async Task AssertRefusedAsync(NetworkOptions options, string text)
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => Network.StartAsync(Name, options).AsTask());
        Assert.Equal("NetworkOptions.Reach", error.Property);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }
}
