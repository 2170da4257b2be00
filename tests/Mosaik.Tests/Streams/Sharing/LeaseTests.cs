using System.Net;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Testing;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>A member starts a message only while its producer cannot have given that message to another member.</summary>
public sealed class LeaseTests : IDisposable
{
    private readonly SharingWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void An_idle_member_starts_no_message_that_arrives_after_its_removal() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync();
        var victim = await _world.JoinAsync();
        await _world.DelayAsync(10);
        _world.World.Links.Set(GetAddress(_world.Gateway), GetAddress(victim.Node), WithLatency(6000));
        _world.World.Links.Block(GetAddress(victim.Node), GetAddress(_world.Gateway));
        await _world.WriteAndFlushAsync(120);
        await _world.DelayAsync(20);

        Assert.DoesNotContain(_world.Handled, handled => handled.Member == victim);
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Theory]
    [InlineData(1, 10), InlineData(2, 30), InlineData(3600, 30)]
    public void Only_a_message_after_an_idle_time_waits_and_only_for_one_round_trip(double idleSeconds, double delayMilliseconds) => _world.Run(async () =>
    {
        _world.World.Links.Default = WithLatency(10);
        await _world.ProduceAsync();
        await _world.JoinAsync();
        await _world.WriteAndFlushAsync(1);
        for (var i = 0; i < 2; i++)
        {
            await _world.DelayAsync(idleSeconds);
            var writtenAt = _world.Now;
            await _world.WriteAndFlushAsync(1);
            Assert.Equal(delayMilliseconds, (_world.Handled[^1].At - writtenAt).TotalMilliseconds, tolerance: 1);
        }
    });

    [Fact]
    public void A_lease_counts_from_the_sending_of_the_answered_probe()
    {
        var lease = new MemberLease(isWatched: true, requestedAt: TimeSpan.FromSeconds(10));
        Assert.Equal((true, false), (IsValidAt(11.4), IsValidAt(11.5)));
        Assert.True(lease.TryStartProbe(TimeSpan.FromSeconds(20), writtenBytes: 100));
        Assert.False(lease.TryStartProbe(TimeSpan.FromSeconds(21), writtenBytes: 104));
        lease.OnAcknowledged(acknowledgedBytes: 100, TimeSpan.Zero);
        Assert.False(IsValidAt(20));
        lease.OnAcknowledged(acknowledgedBytes: 104, TimeSpan.Zero);
        Assert.Equal((true, false), (IsValidAt(21.4), IsValidAt(21.5)));

        bool IsValidAt(double seconds) => lease.IsValid(TimeSpan.FromSeconds(seconds));
    }

    [Fact]
    public void A_link_without_a_failure_detector_is_never_probed()
    {
        var lease = new MemberLease(isWatched: false, requestedAt: TimeSpan.Zero);
        Assert.Equal((false, true), (lease.TryStartProbe(TimeSpan.FromHours(1), writtenBytes: 0), lease.IsValid(TimeSpan.FromHours(1))));
    }

    private static IPAddress GetAddress(Network node) => node.Local.Endpoint.LocalAddresses[0].Address;

    private static LinkConditions WithLatency(int milliseconds) =>
        new() { MinLatency = TimeSpan.FromMilliseconds(milliseconds), MaxLatency = TimeSpan.FromMilliseconds(milliseconds) };
}
