using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Tests.Recovery;

public sealed class SpuriousLossTests
{
    [Fact]
    public void A_window_that_was_reduced_for_late_packets_is_restored()
    {
        var h = new LossHarness().Established();
        for (var i = 0; i < 10; i++)
            h.Send();
        var before = h.Loss.Congestion.Window;
        h.Wait(20);
        h.Ack(6, 10);                               // 1 to 5 seem to be lost
        Assert.True(h.Loss.Congestion.Window < before);
        h.Ack(1, 4);
        Assert.True(h.Loss.Congestion.Window < before);
        h.Ack(1, 10);                               // the last of them was late, too
        Assert.True(h.Loss.Congestion.Window >= before);
        Assert.True(h.Loss.Congestion.IsSlowStart);
        Assert.Equal(1ul, h.Loss.Congestion.UndoneReductions);
    }

    [Fact]
    public void A_reduction_caused_by_ecn_marks_is_not_undone()
    {
        var h = new LossHarness().Established();
        h.Loss.IsEcnMarking = true;
        for (var i = 0; i < 10; i++)
            h.Send();
        var before = h.Loss.Congestion.Window;
        h.Wait(20);
        h.Ack(1, 2, new EcnCounts(1, 0, 1));        // a router has marked one of them
        var reduced = h.Loss.Congestion.Window;
        Assert.True(reduced < before);
        h.Ack(8, 10, new EcnCounts(4, 0, 1));       // 3 to 7 seem to be lost
        h.Ack(3, 10, new EcnCounts(9, 0, 1));       // and were late
        Assert.Equal(5, h.Lost.Count);
        Assert.Equal(reduced, h.Loss.Congestion.Window);
        Assert.Equal(0ul, h.Loss.Congestion.UndoneReductions);
    }

    [Fact]
    public void A_reduction_is_undone_only_if_every_lost_packet_is_acknowledged()
    {
        var losses = new SpuriousLossDetector();
        Assert.False(losses.OnRangeAcknowledged(0, 100));
        losses.Add(1);
        losses.Add(3);
        losses.EndBatch(causedReduction: true);
        losses.Add(2);
        losses.EndBatch(causedReduction: false);        // sent before the reduction
        Assert.False(losses.OnRangeAcknowledged(2, 3));
        Assert.False(losses.OnRangeAcknowledged(2, 3));
        Assert.True(losses.OnRangeAcknowledged(0, 1));
        Assert.False(losses.OnRangeAcknowledged(0, 1));
        losses.Add(8);
        losses.EndBatch(causedReduction: true);
        losses.Add(9);
        losses.EndBatch(causedReduction: true);         // only the newest reduction can be undone
        Assert.True(losses.OnRangeAcknowledged(9, 9));
        for (ulong n = 0; n <= SpuriousLossDetector.Capacity; n++)
            losses.Add(n);
        losses.EndBatch(causedReduction: true);
        Assert.False(losses.OnRangeAcknowledged(0, 1000));
        losses.Add(7);
        losses.EndBatch(causedReduction: true);
        Assert.True(losses.OnRangeAcknowledged(0, 1000));
    }
}
