using System.Collections.Immutable;
using System.Net;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Networking;

/// <summary>The address book: sources, lifetimes, limits, order.</summary>
public sealed class AddressBookTests
{
    private static readonly PeerId Alice = SecretKey.FromText("alice").PeerId;
    private readonly Dictionary<PeerId, ImmutableArray<TransportAddress>> _catalog = [];
    private readonly AddressBook _book;

    public AddressBookTests() =>
        _book = new AddressBook { CatalogLookup = peer => _catalog.GetValueOrDefault(peer, []) };

    [Fact]
    public void An_unknown_peer_has_no_addresses() => Assert.Empty(_book.Resolve(Alice, default));

    [Fact]
    public void Resolves_live_paths_first_and_then_by_source()
    {
        _book.Add(Alice, AddressSource.Dht, [Ip(6)], At(0));
        _book.Add(Alice, AddressSource.Gossip, [Ip(5)], At(0));
        _book.Add(Alice, AddressSource.Mdns, [Ip(4)], At(0));
        _book.OnConnected(Alice, Ip(3), isOutbound: false, At(0));
        _book.OnDisconnected(Alice, Ip(3), isOutbound: false, At(1));
        _catalog[Alice] = [Ip(2)];
        _book.Add(Alice, AddressSource.Explicit, [Ip(1)], At(0));
        Assert.Equal([Ip(1), Ip(2), Ip(3), Ip(4), Ip(5), Ip(6)], _book.Resolve(Alice, At(2)));
        _book.OnConnected(Alice, Ip(6), isOutbound: true, At(2));
        Assert.Equal([Ip(6), Ip(1), Ip(2), Ip(3), Ip(4), Ip(5)], _book.Resolve(Alice, At(2)));
        _book.OnConnected(Alice, Ip(3), isOutbound: false, At(3));
        Assert.Equal([Ip(3), Ip(6)], _book.Resolve(Alice, At(3)).Take(2));
    }

    [Theory]
    [InlineData(AddressSource.Gossip, 300)]
    [InlineData(AddressSource.Dht, 600)]
    [InlineData(AddressSource.Mdns, 300)]
    internal void Hints_expire(AddressSource source, int seconds)
    {
        _book.Add(Alice, source, [Ip(1)], At(10));
        Assert.Single(_book.Resolve(Alice, At(10 + seconds - 0.001)));
        Assert.Empty(_book.Resolve(Alice, At(10 + seconds)));
        _book.Add(Alice, source, [Ip(1)], At(10));
        _book.Add(Alice, source, [Ip(1)], At(200)); // refreshes the hint
        Assert.Single(_book.Resolve(Alice, At(200 + seconds - 0.001)));
    }

    [Fact]
    public void Retained_addresses_expire_after_five_minutes()
    {
        _catalog[Alice] = [Ip(1)];
        _book.RetainSigned(Alice, [Ip(1)], At(1)); // still in the catalog
        Assert.Single(_book.Resolve(Alice, At(10_000)));
        _catalog.Clear();
        Assert.Empty(_book.Resolve(Alice, At(10_000)));
        _book.RetainSigned(Alice, [Ip(1)], At(20_000));
        Assert.Single(_book.Resolve(Alice, At(20_299)));
        Assert.Empty(_book.Resolve(Alice, At(20_300)));
    }

    [Fact]
    public void Mdns_addresses_use_the_announced_ttl_up_to_five_minutes()
    {
        _book.Add(Alice, AddressSource.Mdns, [Ip(1)], At(0), TimeSpan.FromSeconds(20));
        Assert.Single(_book.Resolve(Alice, At(19)));
        Assert.Empty(_book.Resolve(Alice, At(20)));
        _book.Add(Alice, AddressSource.Mdns, [Ip(1)], At(0), TimeSpan.FromHours(1));
        Assert.Empty(_book.Resolve(Alice, At(300)));
    }

    [Fact]
    public void An_mdns_announcement_replaces_the_previous_one()
    {
        _book.Add(Alice, AddressSource.Gossip, [Ip(1)], At(0));
        _book.Add(Alice, AddressSource.Mdns, [Ip(2), Ip(3)], At(0));
        _book.Add(Alice, AddressSource.Mdns, [Ip(3), Ip(4)], At(1));
        Assert.Equal([Ip(3), Ip(4), Ip(1)], _book.Resolve(Alice, At(2)));
    }

    [Fact]
    public void Explicit_addresses_do_not_expire()
    {
        _book.Add(Alice, AddressSource.Explicit, [Ip(1)], At(0));
        Assert.Single(_book.Resolve(Alice, TimeSpan.FromDays(1000)));
    }

    [Fact]
    public void Current_signed_addresses_come_before_retained_ones()
    {
        _catalog[Alice] = [Ip(1), Ip(2)];
        Assert.Equal([Ip(1), Ip(2)], _book.Resolve(Alice, TimeSpan.FromDays(10)));
        _catalog[Alice] = [Ip(2), Ip(3)]; // an update without the first one
        _book.RetainSigned(Alice, [Ip(1)], At(1000));
        Assert.Equal([Ip(2), Ip(3), Ip(1)], _book.Resolve(Alice, At(1299)));
        Assert.Equal([Ip(2), Ip(3)], _book.Resolve(Alice, At(1300)));
        _catalog[Alice] = [new TransportAddress.Ip(IPAddress.Any, 5), Ip(3)];
        Assert.Equal([Ip(3)], _book.Resolve(Alice, At(1300)));
    }

    [Fact]
    public void A_connection_address_is_kept_until_ten_minutes_after_it_closes()
    {
        var endPoint = Ip(1);
        _book.OnConnected(Alice, endPoint, isOutbound: false, At(0));
        _book.OnConnected(Alice, endPoint, isOutbound: false, At(0));
        _book.OnDisconnected(Alice, endPoint, isOutbound: false, At(1));
        Assert.Single(_book.Resolve(Alice, TimeSpan.FromDays(1))); // the other is still open
        _book.OnDisconnected(Alice, endPoint, isOutbound: false, At(100));
        Assert.Single(_book.Resolve(Alice, At(699)));
        Assert.Empty(_book.Resolve(Alice, At(700)));
        _book.OnDisconnected(Alice, endPoint, isOutbound: false, At(101)); // once too often
    }

    [Fact]
    public void A_new_relay_of_gossip_replaces_the_old_one()
    {
        _book.Add(Alice, AddressSource.Gossip, [new TransportAddress.Relay("https://a.example/")], At(0));
        _book.Add(Alice, AddressSource.Gossip, [new TransportAddress.Relay("https://b.example/"), Ip(1)], At(1));
        Assert.Equal(
            ["https://b.example/"],
            _book.Resolve(Alice, At(1)).OfType<TransportAddress.Relay>().Select(r => r.Url));
    }

    [Fact]
    public void The_oldest_address_is_evicted_above_sixteen_per_hint_source()
    {
        for (var i = 1; i <= 20; i++)
            _book.Add(Alice, AddressSource.Gossip, [Ip(i)], At(i));
        var known = _book.Resolve(Alice, At(20));
        Assert.Equal(16, known.Count);
        Assert.Equal(Enumerable.Range(5, 16).Select(Ip).Reverse(), known);
    }

    [Fact]
    public void At_most_thirty_two_addresses_are_tried()
    {
        foreach (var source in new[] { AddressSource.Explicit, AddressSource.Gossip, AddressSource.Dht })
            _book.Add(Alice, source, Enumerable.Range(1, 40).Select(i => Ip((100 * (int)source) + i)), At(0));
        Assert.Equal(32, _book.Resolve(Alice, At(0)).Count);
    }

    [Fact]
    public void The_least_recently_updated_hinted_peer_is_evicted_above_ten_thousand()
    {
        _book.Add(Peer(-1), AddressSource.Explicit, [Ip(1)], At(0));
        _catalog[Peer(-2)] = [Ip(1)];
        for (var i = 0; i < AddressBook.MaxEvictablePeers; i++)
            _book.Add(Peer(i), AddressSource.Gossip, [Ip(1)], At(1));
        _book.Add(Peer(0), AddressSource.Gossip, [Ip(1)], At(2)); // no longer the oldest
        _book.Add(Peer(20_000), AddressSource.Dht, [Ip(1)], At(2));
        Assert.Equal(AddressBook.MaxEvictablePeers + 1, _book.Count);
        Assert.NotEmpty(_book.Resolve(Peer(0), At(2)));
        Assert.Empty(_book.Resolve(Peer(1), At(2)));
        Assert.NotEmpty(_book.Resolve(Peer(-1), At(2)));
        Assert.NotEmpty(_book.Resolve(Peer(-2), At(2)));
    }

    [Fact]
    public void A_peer_with_an_open_connection_is_not_dropped_for_hints()
    {
        _book.OnConnected(Peer(-1), Ip(1), isOutbound: false, At(0));
        for (var i = 0; i <= AddressBook.MaxEvictablePeers; i++)
            _book.Add(Peer(i), AddressSource.Gossip, [Ip(1)], At(1));
        Assert.NotEmpty(_book.Resolve(Peer(-1), At(1)));
    }

    [Fact]
    public void Expired_addresses_are_swept()
    {
        for (var i = 0; i < 100; i++)
            _book.Add(Peer(i), AddressSource.Gossip, [Ip(1)], At(0));
        _book.Add(Alice, AddressSource.Explicit, [Ip(1)], At(299));
        Assert.Equal(101, _book.Count);
        _book.Add(Alice, AddressSource.Explicit, [Ip(2)], At(328)); // less than 30 s after the last sweep
        Assert.Equal(101, _book.Count);
        _book.Add(Alice, AddressSource.Explicit, [Ip(2)], At(329));
        Assert.Equal(1, _book.Count);
    }

    [Fact]
    public void Many_changes_also_trigger_a_sweep()
    {
        for (var i = 0; i < 100; i++)
            _book.Add(Peer(i), AddressSource.Gossip, [Ip(1)], At(1));
        _book.Add(Alice, AddressSource.Explicit, [Ip(1)], At(300)); // sweeps, and finds nothing
        for (var i = 0; i < AddressBook.MaxChangesBetweenSweeps - 1; i++)
            _book.Add(Alice, AddressSource.Explicit, [Ip(1)], At(301));
        Assert.Equal(101, _book.Count);
        _book.Add(Alice, AddressSource.Explicit, [Ip(1)], At(301));
        Assert.Equal(1, _book.Count);
    }

    [Fact]
    public void Undialable_addresses_are_ignored()
    {
        _book.Add(
            Alice,
            AddressSource.Gossip,
            [new TransportAddress.Ip(IPAddress.Any, 5), new TransportAddress.Ip(IPAddress.IPv6Any, 5), Ip(1) with { Port = 0 }],
            At(0));
        Assert.Empty(_book.Resolve(Alice, At(0)));
        Assert.Equal(0, _book.Count);
    }

    private static TimeSpan At(double seconds) => TimeSpan.FromSeconds(seconds);

    private static TransportAddress.Ip Ip(int n) => new(new IPAddress([10, 0, (byte)(n >> 8), (byte)n]), 4000);

    private static PeerId Peer(int n)
    {
        Span<byte> raw = stackalloc byte[32];
        BitConverter.TryWriteBytes(raw, n);
        return PeerId.FromRawUnchecked(raw);
    }
}
