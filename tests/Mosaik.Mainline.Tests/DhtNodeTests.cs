using System.Net;
using Mosaik.Mainline.Driver;
using Mosaik.Mainline.Protocol;

namespace Mosaik.Mainline.Tests;

public sealed class DhtNodeTests
{
    private static readonly byte[] Seed = [.. Enumerable.Repeat((byte)7, 32)];

    [Theory]
    [InlineData(1), InlineData(3), InlineData(10), InlineData(50)]
    public void An_item_published_by_one_client_is_found_by_another(int servers)
    {
        using var net = new DhtTestnet((ulong)servers);
        net.Run(async () =>
        {
            await net.AddServersAsync(servers);
            await using DhtNode one = net.AddClient(), other = net.AddClient();
            var item = Item(1, "first");
            Assert.Null(await other.GetMostRecentAsync(item.PublicKey));
            Assert.Equal(PutResult.Stored, await one.PutAsync(item, null));
            AssertSame(item, await other.GetMostRecentAsync(item.PublicKey));
            var next = Item(2, "second");
            Assert.Equal(PutResult.Stored, await other.PutAsync(next, cas: 1));
            AssertSame(next, await one.GetMostRecentAsync(item.PublicKey));
            Assert.Equal(PutResult.CasMismatch, await one.PutAsync(Item(3, "third"), cas: 1));
            Assert.Equal(PutResult.NotMostRecent, await one.PutAsync(Item(1, "late"), cas: null));
            AssertSame(next, await one.GetMostRecentAsync(item.PublicKey));
            Assert.All(net.Nodes, static n => Assert.True(n.KnownNodeCount < 50)); // routing tables hold only servers, never clients
        });
    }

    [Fact]
    public void Idle_nodes_send_only_maintenance_traffic()
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await net.AddServersAsync(5);
            var before = net.Network.Sent;
            await Task.Delay(TimeSpan.FromHours(1), net.Scheduler.TimeProvider);
            // Each node pings the four others 12 times and refreshes its routing table 4 times.
            Assert.InRange(net.Network.Sent - before, 100, 2 * 5 * 4 * (12 + 4));
        });
    }

    [Fact]
    public void Get_and_put_succeed_despite_unresponsive_nodes()
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await net.AddServersAsync(30);
            await using var client = net.AddClient();
            var item = Item(1, "first");
            Assert.Equal(PutResult.Stored, await client.PutAsync(item, null));
            for (var i = 0; i < 9; i++)
                await net.RemoveServerAsync(1 + i);
            AssertSame(item, await client.GetMostRecentAsync(item.PublicKey));
            Assert.Equal(PutResult.Stored, await client.PutAsync(Item(2, "second"), 1));
        });
    }

    [Fact]
    public void Without_servers_nothing_is_found_or_kept()
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await using var client = net.AddClient();
            Assert.Equal(0, await client.JoinAsync());
            Assert.Null(await client.GetMostRecentAsync(Item(1, "x").PublicKey));
            Assert.Equal(PutResult.Timeout, await client.PutAsync(Item(1, "x"), null));
            Assert.Equal(PutResult.TooLarge, await client.PutAsync(Item(1, new string('x', 997)), null));
            await Task.Delay(TimeSpan.FromHours(1), net.Scheduler.TimeProvider);
        });
        Assert.Equal(0, net.Network.Sent); // without bootstrap nodes, no query is sent
    }

    [Fact]
    public void A_concurrent_put_is_checked_against_the_pending_put()
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await net.AddServersAsync(5);
            await using var client = net.AddClient();
            var first = client.PutAsync(Item(5, "first"), null).AsTask();
            var same = client.PutAsync(Item(5, "first"), null).AsTask();
            Assert.Equal(PutResult.NotMostRecent, await client.PutAsync(Item(4, "older"), null));
            Assert.Equal(PutResult.Conflict, await client.PutAsync(Item(6, "other"), null));
            Assert.Equal(PutResult.CasMismatch, await client.PutAsync(Item(6, "other"), 3));
            Assert.Equal([PutResult.Stored, PutResult.Stored], await Task.WhenAll(first, same));
        });
    }

    [Fact]
    public void Disposal_cancels_pending_calls()
    {
        using var net = new DhtTestnet();
        net.Run(async () =>
        {
            await net.AddServersAsync(1);
            var client = net.AddClient();
            await net.RemoveServerAsync(0);
            var waiting = client.GetMostRecentAsync(Item(1, "x").PublicKey).AsTask();
            await Task.Delay(TimeSpan.FromMilliseconds(10), net.Scheduler.TimeProvider);
            await client.DisposeAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
            await Assert.ThrowsAsync<ObjectDisposedException>(async () => await client.JoinAsync());
        });
    }

    /// <summary>The operating system's sockets, on loopback.</summary>
    [Fact]
    public async Task Put_and_get_work_over_real_sockets()
    {
        var bind = new IPEndPoint(IPAddress.Loopback, 0);
        await using var server = new DhtNode(new DhtOptions { BindEndPoint = bind, Settings = new DhtSettings { IsServer = true } });
        var options = new DhtOptions { BindEndPoint = bind, BootstrapNodes = [server.LocalEndPoint.ToString()] };
        await using var client = new DhtNode(options with { Settings = new DhtSettings { RequestTimeout = BusyMachine.Timeout } });
        var item = Item(1, "first");
        Assert.Equal(PutResult.Stored, await client.PutAsync(item, null));
        AssertSame(item, await client.GetMostRecentAsync(item.PublicKey));
    }

    private static MutableItem Item(long sequence, string value) => MutableItem.Sign(Seed, System.Text.Encoding.ASCII.GetBytes(value), sequence);

    private static void AssertSame(MutableItem expected, MutableItem? found) => Assert.Equal(expected.Signature.ToArray(), found?.Signature.ToArray());
}
