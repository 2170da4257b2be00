using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Tests.Paths;

public sealed class MtuDiscoveryTests
{
    private static readonly TimeSpan T0 = TimeSpan.FromSeconds(50);

    [Fact]
    public void One_probe_is_enough_where_the_path_carries_the_largest_size()
    {
        var mtu = new MtuDiscovery(1200, 1452);
        Assert.True(mtu.TryTakeProbe(T0, out var size));
        Assert.Equal(1452, size);
        Assert.False(mtu.TryTakeProbe(T0, out _));
        mtu.OnAcknowledged(1452);
        Assert.Equal(1452, mtu.CurrentSize);
        Assert.False(mtu.TryTakeProbe(T0 + TimeSpan.FromDays(1), out _));
    }

    [Theory]
    [InlineData(1200)]
    [InlineData(1232)]
    [InlineData(1372)]
    [InlineData(1440)]
    [InlineData(8900)]
    [InlineData(60_000)]
    public void The_path_mtu_is_found(int pathMtu)
    {
        var mtu = new MtuDiscovery(1200, 60_000);
        var probes = Search(mtu, T0, pathMtu);
        Assert.InRange(mtu.CurrentSize, pathMtu - MtuDiscovery.Resolution, pathMtu);
        Assert.InRange(probes, 1, 45);
        // Routes change, so the search repeats after the search interval.
        Assert.False(mtu.TryTakeProbe(T0 + MtuDiscovery.SearchInterval - TimeSpan.FromSeconds(1), out _));
        Search(mtu, T0 + MtuDiscovery.SearchInterval, 60_000);
        Assert.Equal(60_000, mtu.CurrentSize);
    }

    [Fact]
    public void A_probe_may_be_lost_twice()
    {
        var mtu = new MtuDiscovery(1200, 1452);
        for (var i = 0; i < MtuDiscovery.MaxProbes; i++)
        {
            Assert.True(mtu.TryTakeProbe(T0, out var size));
            Assert.Equal(1452, size);
            if (i == MtuDiscovery.MaxProbes - 1)
                mtu.OnAcknowledged(size);
            else
                mtu.OnLost(size);
        }
        Assert.Equal(1452, mtu.CurrentSize);
    }

    [Fact]
    public void A_size_that_the_os_rejects_is_not_probed_again()
    {
        var mtu = new MtuDiscovery(1200, 9000);
        Assert.True(mtu.TryTakeProbe(T0, out var size));
        mtu.OnDatagramTooLarge(T0, size);
        Assert.True(mtu.TryTakeProbe(T0, out var next));
        Assert.InRange(next, 1200, 5200);
    }

    [Fact]
    public void A_black_hole_leads_back_to_1200_for_a_while()
    {
        var mtu = new MtuDiscovery(1200, 1452);
        Search(mtu, T0, 1452);
        mtu.OnBlackHole(T0);
        Assert.Equal(1200, mtu.CurrentSize);
        mtu.OnAcknowledged(1452);       // a late answer to an old probe
        Assert.Equal(1200, mtu.CurrentSize);
        Assert.False(mtu.TryTakeProbe(T0 + MtuDiscovery.BlackHoleCooldown - TimeSpan.FromSeconds(1), out _));
        Search(mtu, T0 + MtuDiscovery.BlackHoleCooldown, 1452);
        Assert.Equal(1452, mtu.CurrentSize);
    }

    private static int Search(MtuDiscovery mtu, TimeSpan now, int pathMtu)
    {
        var probes = 0;
        for (; mtu.TryTakeProbe(now, out var size); probes++)
        {
            Assert.True(size > mtu.CurrentSize);
            if (size <= pathMtu)
                mtu.OnAcknowledged(size);
            else
                mtu.OnLost(size);
        }
        return probes;
    }
}
