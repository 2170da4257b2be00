using Mosaik.Quic.Congestion;

namespace Mosaik.Quic.Tests.Congestion;

public sealed class EcnMarkingTests
{
    [Fact]
    public void Ten_packets_are_marked_until_the_peer_has_counted_one()
    {
        var marking = new EcnMarking();
        for (var i = 0; i < EcnMarking.TestPacketCount; i++)
        {
            Assert.True(marking.ShouldMark);
            marking.OnSent();
        }
        Assert.False(marking.ShouldMark);
        Assert.False(marking.OnAcknowledged(4, true, 10, default, (4, 0, 0)));
        Assert.True(marking.ShouldMark);
        Assert.True(marking.OnAcknowledged(2, true, 10, (4, 0, 0), (5, 0, 1)));
        Assert.True(marking.ShouldMark);
    }

    [Theory]
    [InlineData(2, 0, 0, 0)]    // no counts: the marks were cleared on the way, or the peer cannot see them
    [InlineData(2, 1, 0, 0)]    // one was cleared
    [InlineData(0, 0, 0, 0)]    // less than before
    [InlineData(2, 4, 1, 0)]    // ECT(1), which is never sent
    [InlineData(2, 9, 0, 0)]    // more than was sent
    [InlineData(2, 7, 0, 2)]
    public void Inconsistent_ecn_counts_disable_marking(ulong acknowledged, ulong ect0, ulong ect1, ulong experienced)
    {
        var marking = new EcnMarking();
        Assert.False(marking.OnAcknowledged(1, true, 8, default, (1, 0, 0)));
        Assert.False(marking.OnAcknowledged(acknowledged, true, 8, (1, 0, 0), (ect0, ect1, experienced)));
        Assert.True(marking.HasFailed);
        Assert.False(marking.ShouldMark);
    }

    [Fact]
    public void Loss_of_all_marked_packets_disables_marking()
    {
        var marking = new EcnMarking();
        marking.OnLost(At(2), At(1));
        marking.OnLost(At(2), At(1));
        Assert.True(marking.ShouldMark);
        marking.OnLost(At(2), At(1));
        Assert.True(marking.HasFailed);

        marking.OnLossesUndone();
        Assert.True(marking.ShouldMark && marking.IsTesting, "they were only late");
    }

    [Fact]
    public void A_validated_path_tolerates_bursts_of_loss()
    {
        var marking = new EcnMarking();
        marking.OnAcknowledged(1, true, 1, default, (1, 0, 0));
        for (var round = 1; round < EcnMarking.MaxLossRounds; round++)
        {
            for (var i = 0; i < 100; i++)
                marking.OnLost(At(10 * round), At((10 * round) - 5));
        }
        Assert.True(marking.ShouldMark);
        marking.OnAcknowledged(1, true, 300, (1, 0, 0), (2, 0, 0));
        marking.OnLost(At(100), At(95));
        Assert.True(marking.ShouldMark);
        for (var round = 11; round < 10 + EcnMarking.MaxLossRounds; round++)
            marking.OnLost(At(10 * round), At((10 * round) - 5));
        Assert.True(marking.HasFailed);
    }

    [Fact]
    public void Undoing_losses_does_not_clear_a_count_validation_failure()
    {
        var marking = new EcnMarking();
        marking.OnAcknowledged(1, true, 1, default, default);
        marking.OnLossesUndone();
        Assert.True(marking.HasFailed);
    }

    private static TimeSpan At(int milliseconds) => TimeSpan.FromMilliseconds(milliseconds);
}
