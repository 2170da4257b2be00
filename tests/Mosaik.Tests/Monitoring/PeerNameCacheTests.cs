using Mosaik.Monitoring.Driver;

namespace Mosaik.Tests.Monitoring;

/// <summary>A node requests a peer's name only if no handshake has delivered it.</summary>
public sealed class PeerNameCacheTests
{
    [Theory, InlineData(true, "from-handshake"), InlineData(false, "south")]
    public void A_name_from_a_handshake_replaces_the_request(bool hasHandshake, string expected)
    {
        using var shop = new WatchedShop(2);
        shop.World.Run(async () =>
        {
            var (north, south) = (await shop.StartAsync("north"), await shop.StartAsync("south"));
            var names = new PeerNameCache(north.Local);
            names.RequestName(south.Local.Id, mayArriveInHandshake: true);
            await shop.World.DelayAsync(TimeSpan.FromSeconds(0.5));
            if (hasHandshake)
                names.Update(south.Local.Id, "from-handshake");
            await shop.World.DelayAsync(TimeSpan.FromSeconds(2));
            Assert.Equal(expected, names.GetName(south.Local.Id));
        });
    }
}
