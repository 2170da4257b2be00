using System.Net;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Tests.Networking;

/// <summary>How often and in which order addresses are dialled.</summary>
public sealed class DiallingTests
{
    private static readonly PeerId Alice = SecretKey.FromText("alice").PeerId;

    [Fact]
    public void A_silent_peer_is_dialled_fifteen_times_at_once_and_then_every_four_seconds()
    {
        var budget = new DialBudget();
        var dials = new List<double>();
        for (var at = 0.0; at < 60; at += 0.5)
        {
            for (; budget.GetPeerDelay(Alice, At(at)) == TimeSpan.Zero; dials.Add(at))
                budget.Reserve(Alice, At(at));
        }

        Assert.Equal([.. Enumerable.Repeat(0.0, 15), .. Enumerable.Range(1, 14).Select(i => 4.0 * i)], dials);
        Assert.Equal(At(1), budget.GetPeerDelay(Alice, At(59)));
        Assert.Equal(TimeSpan.Zero, budget.GetPeerDelay(Peer(1), At(59)));
        budget.OnSuccess(Alice);
        Assert.Equal(TimeSpan.Zero, budget.GetPeerDelay(Alice, At(59)));
    }

    [Fact]
    public void Inbound_contact_resets_the_dial_budget_at_most_once_a_minute()
    {
        var budget = new DialBudget();
        var dials = new List<double>();
        for (var at = 0.0; at < 120; at++)
        {
            budget.OnInboundConnection(Alice, At(at)); // and never answers
            for (; budget.GetPeerDelay(Alice, At(at)) == TimeSpan.Zero; dials.Add(at))
                budget.Reserve(Alice, At(at));
        }

        Assert.Equal([0, 1, 61], dials.GroupBy(at => at).Where(same => same.Count() > 1).Select(same => same.Key));
        Assert.InRange(dials.Count, 60, 75);
    }

    [Fact]
    public void Throttled_dials_resume_after_a_success()
    {
        using var world = new LinkWorld();
        var begun = new List<double>();
        world.Run(async () =>
        {
            var throttle = new DialThrottle(world.Scheduler.TimeProvider, world.Scheduler);
            using var end = new CancellationTokenSource(At(10), world.Scheduler.TimeProvider);
            var dials = Enumerable.Range(0, 40).Select(_ => DialAsync(throttle, end.Token)).ToArray();
            await Task.Delay(At(9.5), world.Scheduler.TimeProvider);
            throttle.OnSuccess(Alice);
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(dials));
        });

        // At 8 s, the remaining dials have waited too long to use a new token.
        Assert.Equal([.. Enumerable.Repeat(0.0, 15), 4, .. Enumerable.Repeat(9.5, 15)], begun);

        async Task DialAsync(DialThrottle throttle, CancellationToken end)
        {
            await throttle.WaitAsync(Alice, end);
            begun.Add(world.Scheduler.Now.TotalSeconds);
        }
    }

    [Fact]
    public void A_node_dials_two_hundred_at_once_and_then_fifty_per_second()
    {
        var budget = new DialBudget();
        var waits = Enumerable.Range(0, 300).Select(i => budget.Reserve(Peer(i), At(0))).ToArray();
        Assert.All(waits.Take(200), w => Assert.Equal(TimeSpan.Zero, w));
        Assert.Equal(0.02, waits[200].TotalSeconds, 0.001);
        Assert.Equal(2, waits[299].TotalSeconds, 0.001);
        Assert.Equal(TimeSpan.Zero, budget.Reserve(Peer(1000), At(2.1))); // the bucket has refilled
    }

    [Fact]
    public void Redials_leave_budget_for_other_dials()
    {
        var budget = new DialBudget();
        Assert.Equal(19, Enumerable.Range(0, 20).Count(i => budget.TryReserveAdditional(Alice, At(i))));
        Assert.Equal(TimeSpan.Zero, budget.GetPeerDelay(Alice, At(20)));
        Assert.Equal(100, Enumerable.Range(0, 200).Count(i => budget.TryReserveAdditional(Peer(i), At(60))));
        Assert.Equal(TimeSpan.Zero, budget.Reserve(Peer(1000), At(60)));
    }

    [Fact]
    public void Forgets_peers_that_were_not_dialled_for_a_minute()
    {
        var budget = new DialBudget();
        for (var i = 0; i < 100_000; i++)
            Assert.Equal(TimeSpan.Zero, budget.Reserve(Peer(i), At(i)));
    }

    [Fact]
    public void Shared_private_networks_first_then_public_v6_public_v4_other_private()
    {
        var order = DialOrder.Sort(
            Parse("203.0.113.5:1", "10.9.9.9:1", "[2001:db8::1]:1", "192.168.7.9:1", "[fd00::1]:1", "127.0.0.1:1"),
            [(IPAddress.Parse("192.168.7.2"), 24), (IPAddress.Parse("fd00::2"), 64), (IPAddress.Parse("8.8.8.8"), 24)],
            hasIpv4: true,
            hasIpv6: true);
        Assert.Equal(
            Parse("192.168.7.9:1", "[fd00::1]:1", "127.0.0.1:1", "[2001:db8::1]:1", "203.0.113.5:1", "10.9.9.9:1"), order);
    }

    [Fact]
    public void Families_without_a_socket_are_left_out_and_mapped_addresses_are_v4()
    {
        var candidates = Parse("[::ffff:203.0.113.5]:1", "203.0.113.5:1", "[2001:db8::1]:1");
        Assert.Equal(Parse("203.0.113.5:1"), DialOrder.Sort(candidates, [], hasIpv4: true, hasIpv6: false));
        Assert.Equal(Parse("[2001:db8::1]:1"), DialOrder.Sort(candidates, [], hasIpv4: false, hasIpv6: true));
    }

    [Theory]
    [InlineData("10.1.2.3", true), InlineData("172.15.0.1", false), InlineData("172.16.0.1", true)]
    [InlineData("172.31.255.255", true), InlineData("172.32.0.1", false), InlineData("192.168.0.1", true)]
    [InlineData("192.169.0.1", false), InlineData("169.254.1.1", true), InlineData("100.64.0.1", true)]
    [InlineData("100.128.0.1", false), InlineData("127.0.0.1", true), InlineData("::1", true)]
    [InlineData("fe80::1", true), InlineData("fc00::1", true), InlineData("2001:db8::1", false), InlineData("8.8.8.8", false)]
    public void Private_addresses_are_recognized(string address, bool expected) =>
        Assert.Equal(expected, EndpointAddress.IsPrivate(IPAddress.Parse(address)));

    private static TimeSpan At(double seconds) => TimeSpan.FromSeconds(seconds);

    private static IPEndPoint[] Parse(params string[] texts) => [.. texts.Select(IPEndPoint.Parse)];

    private static PeerId Peer(int n)
    {
        Span<byte> raw = stackalloc byte[32];
        BitConverter.TryWriteBytes(raw, n);
        return PeerId.FromRawUnchecked(raw);
    }
}
