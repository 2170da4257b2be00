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
        var offer = new GuessOffer(new NatObservation(IPEndPoint.Parse("203.0.113.20:4002"), NatBehavior.Symmetric), 1);
        Assert.Equal("0301cb0071140fa2", Convert.ToHexStringLower(offer.Write()));
        Assert.Equal(offer, GuessOffer.Read(offer.Write()));
    }

    [Theory]
    [InlineData(""), InlineData("0301cb0071140f"), InlineData("0001cb0071140fa2"), InlineData("0401cb0071140fa2"), InlineData("0301cb0071140000")]
    [InlineData("03017f0000010fa2"), InlineData("0301000000000fa2"), InlineData("0301e00000fb0fa2"), InlineData("0301ffffffff0fa2")]
    public void Malformed_and_non_unicast_offers_are_rejected(string bytes) => Assert.Null(GuessOffer.Read(Convert.FromHexString(bytes)));

    [Theory, InlineData(1), InlineData(1024), InlineData(65535)]
    public void Guesses_are_distinct_and_exclude_system_ports(int known)
    {
        var offer = new GuessOffer(new NatObservation(new IPEndPoint(IPAddress.Parse("203.0.113.20"), known), NatBehavior.Symmetric), 0);
        var ports = Enumerable.Range(0, GuessOffer.Guesses).Select(i => offer.Guess(i).Port).ToHashSet();
        Assert.Equal(GuessOffer.Guesses, ports.Count);
        Assert.InRange(ports.Min(), 1024, 1024 + GuessOffer.Guesses);
    }

    [Fact]
    public void Attempts_run_one_at_a_time_with_a_cooldown_based_on_datagrams_sent()
    {
        var plan = new PortGuessSchedule(Ids[0]);
        Assert.True(plan.TryAccept(TimeSpan.Zero, Ids[1]));
        Assert.False(plan.TryAccept(TimeSpan.Zero, Ids[2]));
        Assert.Null(plan.TryDial(TimeSpan.Zero, Ids[2]));
        plan.CompleteAttempt(TimeSpan.FromSeconds(2), Ids[1], isDialler: false, GuessOutcome.Missed, sentDatagrams: 2000);
        Assert.False(plan.TryAccept(TimeSpan.FromSeconds(21), Ids[2]));
        Assert.Null(plan.TryDial(TimeSpan.FromSeconds(21), Ids[2]));
        Assert.True(plan.TryAccept(TimeSpan.FromSeconds(22), Ids[2]));
    }

    [Fact]
    public void One_side_yields_when_both_dial_simultaneously()
    {
        var (lesser, greater) = (new PortGuessSchedule(Ids[0]), new PortGuessSchedule(Ids[1]));
        Assert.NotNull(lesser.TryDial(TimeSpan.Zero, Ids[1]));
        Assert.NotNull(greater.TryDial(TimeSpan.Zero, Ids[0]));
        Assert.Equal((false, true), (lesser.TryAccept(TimeSpan.Zero, Ids[1]), greater.TryAccept(TimeSpan.Zero, Ids[0])));
    }

    [Fact]
    public void The_backoff_grows_with_each_miss_until_it_is_cleared()
    {
        var plan = new PortGuessSchedule(Ids[0]);
        var begun = new List<(int Second, int Round)>();
        for (var second = 0; second < 4000; second++)
        {
            if (plan.TryDial(TimeSpan.FromSeconds(second), Ids[1]) is not { } round)
                continue;
            begun.Add((second, round));
            plan.CompleteAttempt(TimeSpan.FromSeconds(second), Ids[1], isDialler: true, GuessOutcome.Missed, sentDatagrams: 256);
        }

        Assert.Equal([(0, 0), (5, 1), (35, 2), (215, 3), (1295, 4), (3095, 5)], begun);
        plan.Clear();
        Assert.Equal((byte)0, plan.TryDial(TimeSpan.FromSeconds(4000), Ids[1]));
    }
}
