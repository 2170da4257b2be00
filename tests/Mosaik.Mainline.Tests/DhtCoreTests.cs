using System.Net;
using Mosaik.Mainline.Protocol;
using Mosaik.Testing;

namespace Mosaik.Mainline.Tests;

public sealed class DhtCoreTests
{
    private static readonly IPAddress Public = IPAddress.Parse("203.0.113.1");
    private static readonly IPEndPoint Peer = IPEndPoint.Parse("10.0.0.2:6881");

    private readonly SimulationRandom _random = new(1);

    [Fact]
    public void One_address_cannot_fill_the_table()
    {
        var table = new RoutingTable(NodeId.CreateRandom(_random));
        Assert.True(table.Add(new DhtContact(NodeId.CreateRandom(_random), new IPEndPoint(Public, 1)), default));
        for (var port = 2; port < 200; port++)
            table.Add(new DhtContact(NodeId.CreateRandom(_random), new IPEndPoint(Public, port)), default);
        Assert.Equal(1, table.Count);

        table = new RoutingTable(NodeId.CreateRandom(_random));
        for (var port = 1; port < 500; port++)
            table.Add(new DhtContact(NodeId.CreateSecure(Public, _random), new IPEndPoint(Public, port)), default);
        Assert.Equal(8, table.Count);
    }

    [Fact]
    public void Only_stale_nodes_are_evicted()
    {
        var table = new RoutingTable(default);
        for (var i = 0u; i < RoutingTable.BucketSize; i++)
            Assert.True(table.Add(FarContact(i), default));
        var newcomer = FarContact(99);
        Assert.False(table.Add(newcomer, TimeSpan.FromMinutes(14)));
        Assert.True(table.Add(newcomer, RoutingTable.StaleTimeout));
        Assert.Equal(RoutingTable.BucketSize, table.Count);
        Assert.Equal(newcomer, Assert.Single(table.Prune(RoutingTable.StaleTimeout + TimeSpan.FromSeconds(11), TimeSpan.FromSeconds(10))));
    }

    [Fact]
    public void A_response_is_accepted_only_from_the_queried_address()
    {
        var core = new DhtCore(new DhtSettings(), _random, default) { BootstrapNodes = [Peer] };
        Lookup? ended = null;
        core.StartLookup(new Lookup(NodeId.CreateRandom(_random)) { OnCompleted = (l, _) => ended = l }, default);
        var query = KrpcMessage.Read(core.Outgoing.Dequeue().Datagram)!;
        Assert.True(query.IsReadOnly);
        var answer = new KrpcMessage
        {
            TransactionId = query.TransactionId,
            Body = new BencodeValue.Dictionary().Set("id", NodeId.CreateRandom(_random).ToArray()),
        };
        core.Receive(answer.Write(), new IPEndPoint(Peer.Address, 1), default);
        core.Receive((answer with { TransactionId = new byte[] { 1, 2 } }).Write(), Peer, default);
        Assert.Null(ended);
        core.Receive(answer.Write(), Peer, default);
        Assert.Equal(1, ended!.ResponseCount);
        Assert.Equal(1, core.Table.Count);
    }

    [Fact]
    public void Private_addresses_from_a_public_node_are_not_queried()
    {
        var start = new IPEndPoint(Public, 6881);
        var core = new DhtCore(new DhtSettings(), _random, default) { BootstrapNodes = [start] };
        core.StartLookup(new Lookup(NodeId.CreateRandom(_random)), default);
        var query = KrpcMessage.Read(core.Outgoing.Dequeue().Datagram)!;
        IPEndPoint[] named = [.. new[] { "127.0.0.1:22", "192.168.1.1:53", "10.0.0.1:80", "198.51.100.7:6881" }.Select(IPEndPoint.Parse)];
        var nodes = DhtContact.WriteAll(named.Select(e => new DhtContact(NodeId.CreateRandom(_random), e)));
        var body = new BencodeValue.Dictionary().Set("id", NodeId.CreateRandom(_random).ToArray()).Set("nodes", nodes);
        core.Receive(new KrpcMessage { TransactionId = query.TransactionId, Body = body }.Write(), start, default);
        Assert.Equal(named[3], Assert.Single(core.Outgoing).To);
    }

    [Fact]
    public void A_client_ignores_queries_and_a_server_echoes_the_transaction_id()
    {
        var query = new KrpcMessage { TransactionId = "x"u8.ToArray(), Method = "ping", Body = new BencodeValue.Dictionary().Set("id", new byte[20]) };
        var client = new DhtCore(new DhtSettings(), _random, default);
        client.Receive(query.Write(), Peer, default);
        Assert.Empty(client.Outgoing);

        var server = new DhtCore(new DhtSettings { IsServer = true }, _random, default);
        foreach (var (method, error) in (ReadOnlySpan<(string, long?)>)[("ping", null), ("get_peers", 204), ("get", 203), ("put", 203)])
        {
            server.Receive((query with { Method = method, IsReadOnly = true }).Write(), Peer, default);
            var answer = KrpcMessage.Read(Assert.Single(server.Outgoing).Datagram)!;
            Assert.Equal("x"u8.ToArray(), answer.TransactionId.ToArray());
            Assert.Equal(error, answer.Error?.Code);
            server.Outgoing.Clear();
        }
    }

    [Fact]
    public void Eight_distinct_votes_determine_the_public_address()
    {
        var votes = new AddressVotes();
        for (var i = 1; i <= 7; i++)
            Assert.Null(votes.Add(IPAddress.Parse($"198.51.100.{i}"), Public));
        Assert.Null(votes.Add(IPAddress.Parse("198.51.100.1"), Public)); // a duplicate vote
        Assert.Equal(Public, votes.Add(IPAddress.Parse("198.51.100.8"), Public));
    }

    [Fact, Slow]
    public void A_store_has_a_bound_and_its_tokens_expire()
    {
        var store = new ItemStore(_random);
        var token = store.IssueToken(Public, TimeSpan.FromMinutes(5));
        Assert.True(store.IsValidToken(token, Public, TimeSpan.FromMinutes(14)));
        Assert.False(store.IsValidToken(token, Peer.Address, TimeSpan.FromMinutes(14)));
        Assert.False(store.IsValidToken(token, Public, TimeSpan.FromMinutes(15)));
        var beforeIdle = store.IssueToken(Public, TimeSpan.FromMinutes(20));
        Assert.False(store.IsValidToken(beforeIdle, Public, TimeSpan.FromMinutes(30)));
        Assert.Equal(KrpcError.TooLarge, store.Put(Item(1, 1001), null));
        Assert.Equal(KrpcError.BadSignature, store.Put(Item(1, 1) with { Sequence = 2 }, null));
        Assert.Null(store.Put(Item(1, 1), cas: 5)); // CAS is ignored when no item is stored
        Assert.Equal(KrpcError.NotMostRecent, store.Put(Item(1, 2), null)); // same sequence number, different value
        for (var i = 0; i < ItemStore.Capacity + 5; i++)
            Assert.Null(store.Put(MutableItem.Sign(new byte[32], new byte[1], 1, BitConverter.GetBytes(i)), null));
        Assert.Equal(ItemStore.Capacity, store.Count);
    }

    /// <summary>Creates a contact in the bucket that is farthest from node id 0.</summary>
    private static DhtContact FarContact(uint number) =>
        new(new NodeId((UInt128.One << 127) | ((UInt128)number << 110), 0), new IPEndPoint(IPAddress.Loopback, (int)number + 1));

    private static MutableItem Item(long sequence, int length) => MutableItem.Sign(new byte[32], new byte[length], sequence);
}
