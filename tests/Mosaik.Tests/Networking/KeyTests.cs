using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Monitoring.Driver;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Tests.Discovery;

namespace Mosaik.Tests.Networking;

/// <summary>Tests the network key, including against nodes that know every id and address but not the key.</summary>
public sealed class KeyTests : IDisposable
{
    private const string Key = "the key of these tests", Other = "another key, as long";

    private static readonly ProtocolDefinition<int, int> Doubling = new("/tests/doubling/1");

    private readonly DiscoveryWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Nodes_with_the_key_do_everything_together() => _world.Run(async () =>
    {
        var log = new ListLogger();
        var (a, b) = (await StartAsync(Key, log: log), await StartAsync($" {Key}\r\n", log: log));
        await b.SyncWithAsync(a.Local.Address);

        await using var producer = a.Streams.Produce<string>();
        await using var consumer = b.Streams.Consume<string>();
        await producer.When.Subscribed();
        await producer.WriteAsync("hello");
        Assert.Equal("hello", await consumer.ReadAsync());

        await using var here = a.Collections.Map<string, int>("stock");
        await using var there = b.Collections.Map<string, int>("stock");
        await here.SetAsync("apples", 3);
        await _world.UntilAsync(() => there.ContainsKey("apples"), TimeSpan.FromSeconds(20), "replicated");

        await using var listener = Listen(a);
        Assert.Equal(42, await AskAsync(b, a));
        Assert.Equal(a.Local.Id, (await StatusAsync(b, a)).Peer);

        // This protocol closes as soon as it has a connection.
        var asking = await b.Local.AuthenticatedTransport.ConnectAsync(a.Local.Id, a.Local.Address.Addresses, WireProtocol.Address.Alpn);
        Assert.Equal(b.Local.Address.EndPoints.Single().ToString(), (await asking.WaitClosedAsync()).Reason);
        Assert.DoesNotContain(log.Lines, static line => line.Level >= LogLevel.Warning || line.Text.Contains(Key, StringComparison.Ordinal));
    });

    [Theory]
    [InlineData(null, "has no network key"), InlineData(Other, "has a different network key")]
    public void A_node_without_the_key_is_denied_everything_with_a_clear_error(string? key, string problem) => _world.Run(async () =>
    {
        var log = new ListLogger();
        var (member, outsider) = (await StartAsync(Key, log: log), await StartAsync(key));
        await using var ours = member.Streams.Produce<string>();
        await using var heard = member.Streams.Consume<int>();
        await using var stock = member.Collections.Map<string, int>("stock");
        await using var listener = Listen(member);
        await stock.SetAsync("apples", 3);
        await using var overheard = outsider.Streams.Consume<string>();
        await using var theirs = outsider.Streams.Produce<int>();
        await using var copy = outsider.Collections.Map<string, int>("stock");
        await using var lure = Listen(outsider);

        var refusal = await Assert.ThrowsAsync<DiscoveryException>(async () => await outsider.SyncWithAsync(member.Local.Address));
        Assert.Contains(key is null ? "need the same one" : "Set the same network key", refusal.Message, StringComparison.Ordinal);
        var failure = await Assert.ThrowsAsync<DiscoveryException>(async () => await member.SyncWithAsync(outsider.Local.Address));
        Assert.Contains(problem, failure.Message, StringComparison.Ordinal);
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.Equal((0, 0), (member.Discovery.Catalog.PeersCount, outsider.Discovery.Catalog.PeersCount));

        // Even with each other's entries, which name all streams and groups.
        Assert.True(await outsider.Discovery.FeedAsync(member.Discovery.Me));
        Assert.True(await member.Discovery.FeedAsync(outsider.Discovery.Me));
        await copy.SetAsync("pears", 1);
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.False(ours.When.Subscribed().IsMet);
        Assert.False(theirs.When.Subscribed().IsMet);
        Assert.Equal(["apples"], stock.Keys);
        Assert.Equal(["pears"], copy.Keys);
        Assert.Empty(member.Discovery.Driver.Neighbors);
        await Assert.ThrowsAsync<LinkException>(() => AskAsync(outsider, member));
        await Assert.ThrowsAsync<LinkException>(() => AskAsync(member, outsider));
        await Assert.ThrowsAsync<LinkException>(() => StatusAsync(outsider, member));
        await Assert.ThrowsAsync<LinkException>(async () => await outsider.Discovery.PingAsync(member.Local.Address));
        Assert.InRange(log.Lines.Count(line => line.Id == 1060 && line.Text.Contains(problem, StringComparison.Ordinal)), 1, 2);
    });

    [Fact]
    public void The_key_is_changed_node_by_node() => _world.Run(async () =>
    {
        var (before, during, after) = (await StartAsync(Key), await StartAsync(Other, previous: Key), await StartAsync(Other));
        foreach (var neighbor in (Network[])[before, after])
        {
            await neighbor.Discovery.PingAsync(during.Local.Address);
            await during.Discovery.PingAsync(neighbor.Local.Address);
        }

        await Assert.ThrowsAsync<LinkException>(async () => await before.Discovery.PingAsync(after.Local.Address));
        await using var old = before.Collections.Map<string, int>("stock");
        await using var same = after.Collections.Map<string, int>("stock");
        Assert.Equal(before.Discovery.Me.Entry.Groups, after.Discovery.Me.Entry.Groups); // group ids do not depend on the key, so persisted data survives rotation
    });

    [Fact]
    public void An_acceptor_has_to_prove_the_key_too() => _world.Run(async () =>
    {
        var member = await StartAsync(Key);
        await using var echo = CreateRawTransport();
        echo.SetAcceptedAlpn([WireProtocol.Sync.Alpn]);
        var sync = member.SyncWithAsync(new EndpointAddress(echo.LocalId, [new TransportAddress.Ip(echo.LocalAddresses[0])])).AsTask();

        var connection = await echo.AcceptAsync();
        var stream = await connection.AcceptStreamAsync(TransportStreamDirection.Bidirectional);
        var offer = new byte[NetworkKey.OfferLength];
        Assert.Equal(offer.Length, await stream.ReadAsync(offer));
        await stream.WriteAsync(offer.AsMemory(NetworkKey.MarkerLength, NetworkKey.ProofLength), completeWrites: true);

        Assert.Equal(CloseCode.WrongKey, (await connection.WaitClosedAsync()).RemoteCode);
        await Assert.ThrowsAsync<TransportException>(async () => await connection.AcceptStreamAsync(TransportStreamDirection.Bidirectional));
        await Assert.ThrowsAsync<DiscoveryException>(() => sync);
    });

    [Fact]
    public void A_proof_is_good_for_one_connection_between_two_nodes()
    {
        var key = new NetworkKey(Key, null);
        var (a, b, c) = (SecretKey.FromText("a").PeerId, SecretKey.FromText("b").PeerId, SecretKey.FromText("c").PeerId);
        var (exported, another) = (new byte[NetworkKey.KeyingMaterialLength], Enumerable.Repeat((byte)1, NetworkKey.KeyingMaterialLength).ToArray());
        var binding = NetworkKey.CreateBinding(exported, a, b);
        var offer = key.CreateOffer(binding);
        var answer = key.CreateResponse(binding, offer);

        Assert.NotNull(answer);
        Assert.True(key.VerifyResponse(binding, answer));
        Assert.All(
            [NetworkKey.CreateBinding(another, a, b), NetworkKey.CreateBinding(exported, c, b), NetworkKey.CreateBinding(exported, a, c), NetworkKey.CreateBinding(exported, b, a)],
            wrong => Assert.False(key.CreateResponse(wrong, offer) is not null || key.VerifyResponse(wrong, answer)));
    }

    [Fact]
    public void Unauthenticated_connections_are_bounded_and_do_not_lock_out_members() => _world.Run(async () =>
    {
        var (a, b) = (await StartAsync(Key), await StartAsync(Key));
        await using var idler = CreateRawTransport();
        var idle = new List<ITransportConnection>();
        while (idle.Count < KeyedTransport.MaxUnauthenticatedConnections + 64)
        {
            idle.AddRange(await Task.WhenAll(Enumerable.Range(0, 32).Select(
                _ => idler.ConnectAsync(a.Local.Id, a.Local.Address.Addresses, WireProtocol.Ping.Alpn).AsTask())));
        }

        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.Equal(KeyedTransport.MaxUnauthenticatedConnections, idle.Count(static c => c.CloseInfo is null));
        await b.SyncWithAsync(a.Local.Address);
        await _world.DelayAsync(TimeSpan.FromSeconds(11));
        Assert.DoesNotContain(idle, static c => c.CloseInfo is null);
    });

    [Theory]
    [InlineData("sesame", null, "Key cannot be used: A network key must have at least 16 characters")]
    [InlineData("'sesame, long enough'", null, "Key cannot be used: The value is enclosed in quotation marks")]
    [InlineData(Key, "sesame", "PreviousKey cannot be used")]
    [InlineData(null, Key, "PreviousKey is set, but Key is not")]
    public void An_invalid_key_is_rejected_without_being_revealed(string? key, string? previous, string problem)
    {
        var options = new NetworkOptions { Key = key, PreviousKey = previous };
        var error = Assert.Throws<MosaikConfigurationException>(options.Validate);
        Assert.Contains(problem, error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("sesame", error.Message + options, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Over_QUIC_a_node_is_found_without_its_id_and_asks_for_the_key()
    {
        var (id, options) = (NetworkId.Random(), new NetworkOptions { BindAddresses = [new(IPAddress.Loopback, 0)] });
        await using var first = await ProtocolNode.StartAsync(id, options with { Key = Key });
        await using var second = await ProtocolNode.StartAsync(id, options with { Key = Key, Peers = [$"dns:{first.Local.Address.EndPoints.Single()}"] });
        await using var producer = first.Streams.Produce<string>();
        await using var consumer = second.Streams.Consume<string>();
        await producer.When.Subscribed().WaitAsync().AsTask().WaitAsync(BusyMachine.Timeout);
        Assert.Equal(first.Local.Id, await first.Local.Endpoint.IdentifyAsync(first.Local.Address.EndPoints.Single(), WireProtocol.Ping.Alpn));

        await using var open = await ProtocolNode.StartAsync(id, options);
        var refusal = await Assert.ThrowsAsync<LinkException>(async () => await open.Discovery.PingAsync(first.Local.Address));
        Assert.Equal(CloseCode.WrongKey, refusal.RemoteCode);
        var failure = await Assert.ThrowsAsync<LinkException>(async () => await first.Discovery.PingAsync(open.Local.Address));
        Assert.Contains("has no network key", failure.Message, StringComparison.Ordinal);
        await Task.WhenAll(first.DisposeAsync().AsTask(), second.DisposeAsync().AsTask());
    }

    private static ProtocolListener Listen(Network node) =>
        node.Protocols.Listen(Doubling, static async (link, stop) => await link.SendAsync(2 * await link.ReceiveAsync(stop), stop));

    private static async Task<int> AskAsync(Network from, Network to)
    {
        await using var link = await from.Protocols.DialAsync(Doubling, to.Local.Address);
        await link.SendAsync(21);
        return await link.ReceiveAsync();
    }

    private static async Task<Mosaik.Monitoring.NodeFigures> StatusAsync(Network from, Network to)
    {
        var client = new StatusClient(from.Local);
        await using var link = await client.OpenAsync(to.Local.Id, default);
        return await client.RequestAsync(link, new(Mosaik.Monitoring.Protocol.Details.StatusDepth.Name), default);
    }

    private Task<Network> StartAsync(string? key, string? previous = null, ListLogger? log = null) =>
        _world.StartAsync(configure: options => options with { Key = key, PreviousKey = previous, LoggerFactory = log });

    private ITransport CreateRawTransport() => _world.Transports.CreateTransport(new TransportOptions
    {
        SecretKey = SecretKey.FromText("no node"),
        TimeProvider = _world.Scheduler.TimeProvider,
        Scheduler = _world.Scheduler,
    });
}
