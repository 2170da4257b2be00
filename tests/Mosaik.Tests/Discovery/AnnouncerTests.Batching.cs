namespace Mosaik.Tests.Discovery;

/// <summary>Tests announcements that are verified in one batch.</summary>
public sealed partial class AnnouncerTests
{
    [Theory]
    [InlineData(1, false), InlineData(1, true), InlineData(0, true)]
    public void An_invalid_entry_does_not_displace_a_valid_one_in_the_same_batch(int newerByMs, bool arrivesFirst) => Run(async world =>
    {
        (var node, var gossip) = await StartAsync(world);
        var valid = TestEntries.Make(1, world.NowMs, world.NowMs, world.Id);
        var invalid = Announce(TestEntries.Make(1, world.NowMs, world.NowMs + newerByMs, world.Id));
        invalid[^1] ^= 1;
        gossip.Receive(arrivesFirst ? invalid : Announce(valid), Hop);
        gossip.Receive(arrivesFirst ? Announce(valid) : invalid, Hop);
        await world.DelayAsync(TimeSpan.FromMilliseconds(1));
        Assert.Equal(valid.Version, node.Discovery.Catalog.GetSigned(valid.Id)?.Version);
    });
}
