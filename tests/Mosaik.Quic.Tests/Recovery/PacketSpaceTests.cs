using CsCheck;
using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Tests.Recovery;

public sealed class PacketSpaceTests
{
    [Fact]
    public void Skips_exactly_one_number_in_each_interval()
    {
        Gen.ULong.ForAll(seed =>
        {
            var space = new PacketSpace(PacketSpaceId.Application, new TestRandom(seed));
            var used = new HashSet<ulong>();
            while (space.NextPacketNumber < 4096)
                used.Add(space.TakePacketNumber(ackEliciting: true));

            var intervals = 0;
            for (ulong start = 0, end = 64; end <= 4096; start = end, end *= 2, intervals++)
            {
                var left = new List<ulong>();
                for (var n = start; n < end; n++)
                {
                    if (!used.Contains(n))
                        left.Add(n);
                }
                Assert.Single(left);
                Assert.Equal(left[0], space.SkippedNumbers[intervals]);
                Assert.True(space.ContainsUnsent(left[0], left[0]));
                Assert.True(space.ContainsUnsent(start, end - 1));
            }
            Assert.Equal(7, intervals);
            Assert.False(space.ContainsUnsent(used.First(), used.First()));
        }, iterations: 200);
    }

    [Fact]
    public void Number_zero_may_be_skipped()
    {
        bool zero = false, other = false;
        for (ulong seed = 0; seed < 1000 && !(zero && other); seed++)
        {
            var first = new PacketSpace(PacketSpaceId.Application, new TestRandom(seed)).NextPacketNumber;
            zero |= first == 1;
            other |= first == 0;
        }
        Assert.True(zero && other);
    }

    [Fact]
    public void Neighboring_numbers_of_two_intervals_may_both_be_skipped()
    {
        var space = new PacketSpace(PacketSpaceId.Application, new EdgeRandom());
        ulong last = 0;
        while (space.NextPacketNumber < 70)
            last = Math.Max(last, space.TakePacketNumber(true) == 62 ? space.NextPacketNumber : 0);
        Assert.Equal(65ul, last);
    }

    [Fact]
    public void Without_skipping_numbers_have_no_gaps()
    {
        var space = new PacketSpace(PacketSpaceId.Initial);
        for (ulong n = 0; n < 1000; n++)
            Assert.Equal(n, space.TakePacketNumber(true));
        Assert.False(space.ContainsUnsent(0, 999));
        Assert.True(space.ContainsUnsent(1000, 1000));
    }

    [Fact]
    public void The_next_number_stays_until_it_is_taken()
    {
        var space = new PacketSpace(PacketSpaceId.Application, new TestRandom(1));
        var next = space.NextPacketNumber;
        Assert.Equal(next, space.NextPacketNumber);
        Assert.Equal(next, space.TakePacketNumber(true));
        Assert.True(space.NextPacketNumber > next);
    }

    [Fact]
    public void A_ping_is_requested_after_32_ack_only_packets()
    {
        var space = new PacketSpace(PacketSpaceId.Application);
        for (var i = 0; i < PacketSpace.AckOnlyPacketsBeforePing; i++)
        {
            Assert.False(space.ShouldElicitAck);
            space.TakePacketNumber(ackEliciting: false);
        }
        Assert.True(space.ShouldElicitAck);
        space.TakePacketNumber(ackEliciting: true);
        Assert.False(space.ShouldElicitAck);
    }

    /// <summary>Selects the last number of the first interval, then the first number of the second.</summary>
    private sealed class EdgeRandom : RandomSource
    {
        private int _calls;

        public override void Fill(Span<byte> destination) => destination.Fill(_calls++ == 0 ? (byte)0x3f : (byte)0);
    }
}
