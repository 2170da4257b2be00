using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Tests.Recovery;

public sealed class AckPolicyTests
{
    private const int Full = 1200;

    private static readonly TimeSpan T0 = TimeSpan.FromSeconds(10);

    private static TimeSpan At(double ms) => T0 + TimeSpan.FromMilliseconds(ms);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_ack_waits_for_two_full_packets_until_there_is_congestion(bool isMarked)
    {
        var (policy, number) = (new AckPolicy(PacketSpaceId.Application), 0UL);
        while (number < AckPolicy.UncongestedPacketCount)
            Assert.True(IsDueAfter(Full, 100));
        Assert.False(IsDueAfter(Full, 100));
        Assert.True(IsDueAfter(Full, Full));
        number += isMarked ? 0UL : 1UL;
        policy.OnPacketReceived(T0, number++, Full, ackEliciting: true, congestionExperienced: isMarked);
        Assert.True(IsDueAfter(Full, 100));

        bool IsDueAfter(params int[] sizes)
        {
            policy.OnAckSent();
            foreach (var size in sizes)
                policy.OnPacketReceived(T0, number++, size, ackEliciting: true);
            return policy.IsDue(T0);
        }
    }

    [Fact]
    public void One_packet_waits_25_ms_and_two_do_not_wait()
    {
        var policy = new AckPolicy(PacketSpaceId.Application);
        policy.OnPacketReceived(T0, 0, Full, ackEliciting: true);

        Assert.False(policy.IsDue(At(24.9)));
        Assert.Equal(At(25), policy.Deadline);
        Assert.True(policy.IsDue(At(25)));
        policy.OnPacketReceived(At(1), 1, Full, ackEliciting: true);
        Assert.True(policy.IsDue(At(1)));
        Assert.Equal(At(25), policy.Deadline);
    }

    [Fact]
    public void Small_packets_need_an_ack_when_together_they_fill_a_datagram()
    {
        var policy = new AckPolicy(PacketSpaceId.Application);
        for (ulong n = 0; n < 11; n++)
        {
            policy.OnPacketReceived(T0, n, 100, ackEliciting: true);
            Assert.False(policy.IsDue(T0));
        }

        policy.OnPacketReceived(T0, 11, 100, ackEliciting: true);
        Assert.True(policy.IsDue(T0));
        policy.OnAckSent();
        policy.OnPacketReceived(T0, 12, 100, ackEliciting: true);
        Assert.False(policy.IsDue(At(24)));
        Assert.True(policy.IsDue(At(25)));
    }

    [Fact]
    public void A_batch_of_32_packets_needs_one_ack()
    {
        var policy = new AckPolicy(PacketSpaceId.Application);
        for (ulong n = 0; n < 32; n++)
            policy.OnPacketReceived(T0, n, Full, ackEliciting: true);
        Assert.True(policy.IsDue(T0));
        policy.OnAckSent();
        Assert.False(policy.IsDue(At(1000)));
        Assert.False(policy.HasUnreportedPackets);
        Assert.Null(policy.Deadline);
    }

    [Theory]
    [InlineData(5, 7)]      // a gap
    [InlineData(5, 4)]      // older than the largest
    public void Out_of_order_is_reported_at_once(ulong first, ulong second)
    {
        var policy = new AckPolicy(PacketSpaceId.Application);
        policy.OnPacketReceived(T0, first, Full, ackEliciting: true);
        policy.OnAckSent();
        policy.OnPacketReceived(T0, second, Full, ackEliciting: true);
        Assert.True(policy.IsDue(T0));
        policy.OnAckSent();
        policy.OnPacketReceived(T0, Math.Max(first, second) + 1, Full, ackEliciting: true);
        Assert.False(policy.IsDue(T0));
    }

    [Theory]
    [InlineData(PacketSpaceId.Initial, true)]
    [InlineData(PacketSpaceId.Handshake, true)]
    [InlineData(PacketSpaceId.Application, false)]
    internal void Handshake_spaces_do_not_wait(PacketSpaceId space, bool due)
    {
        var policy = new AckPolicy(space);
        policy.OnPacketReceived(T0, 0, Full, ackEliciting: true);
        Assert.Equal(due, policy.IsDue(T0));
    }

    [Fact]
    public void A_congestion_mark_is_reported_at_once()
    {
        var policy = new AckPolicy(PacketSpaceId.Application);
        policy.OnPacketReceived(T0, 0, Full, ackEliciting: true, congestionExperienced: true);
        Assert.True(policy.IsDue(T0));
    }

    [Fact]
    public void Packets_that_elicit_nothing_never_make_an_ack_due()
    {
        var policy = new AckPolicy(PacketSpaceId.Initial);
        for (ulong n = 0; n < 100; n += 3)
            policy.OnPacketReceived(T0, n, Full, ackEliciting: false);
        Assert.False(policy.IsDue(At(10_000)));
        Assert.Null(policy.Deadline);
        Assert.True(policy.HasUnreportedPackets);
        Assert.False(policy.IsPending);
    }

    [Fact]
    public void The_delay_is_that_of_the_largest_packet()
    {
        var policy = new AckPolicy(PacketSpaceId.Application);
        policy.OnPacketReceived(At(0), 7, Full, ackEliciting: true);
        policy.OnPacketReceived(At(3), 6, Full, ackEliciting: true);
        Assert.Equal(TimeSpan.FromMilliseconds(10), policy.GetAckDelay(At(10)));
        policy.OnPacketReceived(At(9), 8, Full, ackEliciting: true);
        Assert.Equal(TimeSpan.FromMilliseconds(1), policy.GetAckDelay(At(10)));
    }
}
