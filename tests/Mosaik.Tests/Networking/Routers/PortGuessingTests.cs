using System.Net;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Primitives;

namespace Mosaik.Tests.Networking.Routers;

/// <summary>Tests port guessing for NAT traversal (docs/protocol/routers.md#port-guessing).</summary>
public sealed class PortGuessingTests
{
    private static readonly PeerId[] Ids = [.. Enumerable.Range(0, 3).Select(static i => SecretKey.FromText($"{i}").PeerId).Order()];

    [Fact]
    public void An_offer_has_eight_bytes()
    {
        var offer = new PortGuessOffer(new NatObservation(IPEndPoint.Parse("203.0.113.20:4002"), NatBehavior.Symmetric), 1);
        Assert.Equal("0301cb0071140fa2", Convert.ToHexStringLower(offer.Encode()));
        Assert.Equal(offer, PortGuessOffer.Decode(offer.Encode()));
    }

    [Theory]
    [InlineData(""), InlineData("0301cb0071140f"), InlineData("0001cb0071140fa2"), InlineData("0401cb0071140fa2"), InlineData("0301cb0071140000")]
    [InlineData("03017f0000010fa2"), InlineData("0301000000000fa2"), InlineData("0301e00000fb0fa2"), InlineData("0301ffffffff0fa2")]
    public void Malformed_and_non_unicast_offers_are_rejected(string bytes) => Assert.Null(PortGuessOffer.Decode(Convert.FromHexString(bytes)));

    [Theory, InlineData(1), InlineData(1024), InlineData(65535)]
    public void Guesses_are_distinct_and_exclude_system_ports(int known)
    {
        var offer = new PortGuessOffer(new NatObservation(new IPEndPoint(IPAddress.Parse("203.0.113.20"), known), NatBehavior.Symmetric), 0);
        var ports = Enumerable.Range(0, PortGuessOffer.MaxGuesses).Select(i => offer.GetProbeAddress(i).Port).ToHashSet();
        Assert.Equal(PortGuessOffer.MaxGuesses, ports.Count);
        Assert.InRange(ports.Min(), 1024, 1024 + PortGuessOffer.MaxGuesses);
    }

    [Fact]
    public void Attempts_run_one_at_a_time_with_a_cooldown_based_on_datagrams_sent()
    {
        var plan = new PortGuessSchedule(Ids[0]);
        Assert.True(plan.TryAccept(TimeSpan.Zero, Ids[1]));
        Assert.False(plan.TryAccept(TimeSpan.Zero, Ids[2]));
        Assert.Null(plan.TryStartOutbound(TimeSpan.Zero, Ids[2]));
        plan.CompleteAttempt(TimeSpan.FromSeconds(2), Ids[1], isOutbound: false, PortGuessOutcome.Missed, sentDatagrams: 2000);
        Assert.False(plan.TryAccept(TimeSpan.FromSeconds(21), Ids[2]));
        Assert.Null(plan.TryStartOutbound(TimeSpan.FromSeconds(21), Ids[2]));
        Assert.True(plan.TryAccept(TimeSpan.FromSeconds(22), Ids[2]));
    }

    [Fact]
    public void One_side_yields_when_both_dial_simultaneously()
    {
        var (lesser, greater) = (new PortGuessSchedule(Ids[0]), new PortGuessSchedule(Ids[1]));
        Assert.NotNull(lesser.TryStartOutbound(TimeSpan.Zero, Ids[1]));
        Assert.NotNull(greater.TryStartOutbound(TimeSpan.Zero, Ids[0]));
        Assert.Equal((false, true), (lesser.TryAccept(TimeSpan.Zero, Ids[1]), greater.TryAccept(TimeSpan.Zero, Ids[0])));
    }

    [Fact]
    public void The_backoff_grows_with_each_miss_until_it_is_cleared()
    {
        var plan = new PortGuessSchedule(Ids[0]);
        var begun = new List<(int Second, int Round)>();
        for (var second = 0; second < 4000; second++)
        {
            if (plan.TryStartOutbound(TimeSpan.FromSeconds(second), Ids[1]) is not { } round)
                continue;
            begun.Add((second, round));
            plan.CompleteAttempt(TimeSpan.FromSeconds(second), Ids[1], isOutbound: true, PortGuessOutcome.Missed, sentDatagrams: 256);
        }

        Assert.Equal([(0, 0), (5, 1), (35, 2), (215, 3), (1295, 4), (3095, 5)], begun);
        plan.Clear();
        Assert.Equal((byte)0, plan.TryStartOutbound(TimeSpan.FromSeconds(4000), Ids[1]));
    }
}
